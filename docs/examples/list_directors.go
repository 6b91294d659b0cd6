// Command list_directors prints the names of a cluster's directors. It authenticates with a user's certificate.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	twinrail "example.com/client/twinrail/v1"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: list_directors HOST:PORT CREDENTIALS_DIRECTORY")
	}
	conn, err := connect(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	client := twinrail.NewDirectorServiceClient(conn)
	request := &twinrail.ListDirectorsRequest{}
	for {
		page, err := client.ListDirectors(ctx, request)
		if err != nil {
			log.Fatal(err)
		}
		for _, director := range page.Directors {
			fmt.Println(director.Name)
		}
		if page.NextPageToken == "" {
			return
		}
		request.PageToken = page.NextPageToken
	}
}

func connect(address, dir string) (*grpc.ClientConn, error) {
	cert, err := tls.LoadX509KeyPair(dir+"/client.crt", dir+"/client.key")
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(dir + "/ca.crt")
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s/ca.crt contains no certificate", dir)
	}
	return grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)))
}
