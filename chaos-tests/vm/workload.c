// Runs in the lab's virtual machine. It echoes UDP and TCP on port 7777, serves a shell on port 23, and writes numbered
// blocks to a ring on its disk. Each block is verified before it is overwritten. /status has three numbers: writes,
// errors and stale blocks.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK = 4096, RING = 256, RING_AT = 16 << 20, WORDS = BLOCK / sizeof(long) };

static int bound(int type, int port)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(port) };
	int fd = socket(AF_INET, type, 0);
	if (bind(fd, (struct sockaddr *)&address, sizeof address) || (type == SOCK_STREAM && listen(fd, 8)))
		err(1, "port %d", port);
	return fd;
}

static void serve(int listener, const char *program)
{
	for (;;) {
		int fd = accept(listener, NULL, NULL);
		if (!fork()) {
			signal(SIGCHLD, SIG_DFL);
			for (int stream = 0; stream < 3; stream++)
				dup2(fd, stream);
			execl(program, program, NULL);
		}
		close(fd);
	}
}

static void echo(int fd)
{
	for (char data[9000];;) {
		struct sockaddr from;
		socklen_t size = sizeof from;
		ssize_t length = recvfrom(fd, data, sizeof data, 0, &from, &size);
		sendto(fd, data, length, 0, &from, size);
	}
}

int main(void)
{
	static _Alignas(BLOCK) long block[WORDS];
	int disk = open("/dev/vda", O_RDWR | O_DIRECT), status = creat("/status", 0600);
	int udp = bound(SOCK_DGRAM, 7777), tcp = bound(SOCK_STREAM, 7777), shell = bound(SOCK_STREAM, 23);
	signal(SIGCHLD, SIG_IGN);
	if (!fork())
		echo(udp);
	if (!fork())
		serve(tcp, "/bin/cat");
	if (!fork())
		serve(shell, "/bin/sh");
	for (long number = 0, errors = 0, stale = 0;; number++) {
		lseek(status, 0, SEEK_SET);
		dprintf(status, "%ld %ld %ld\n", number, errors, stale);
		off_t at = RING_AT + number % RING * BLOCK;
		errors += pread(disk, block, BLOCK, at) != BLOCK;
		stale += number >= RING && (block[0] != number - RING || memcmp(block, block + 1, BLOCK - sizeof(long)));
		for (int word = 0; word < WORDS; word++)
			block[word] = number;
		errors += pwrite(disk, block, BLOCK, at) != BLOCK;
		usleep(5000);
	}
}
