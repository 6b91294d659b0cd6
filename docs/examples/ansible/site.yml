# Builds a cluster and deploys a protected web server. See docs/how-to/ansible.md.

- name: Install Twinrail
  hosts: directors:servers
  gather_facts: false
  any_errors_fatal: true
  vars:
    role: "{{ 'director' if 'directors' in group_names else 'server' }}"
  tasks:
    - name: Install Python, which Ansible needs
      ansible.builtin.raw: dpkg --status python3-apt > /dev/null || apt-get install --yes python3-apt
      register: python
      changed_when: "'Setting up' in python.stdout"

    - name: Copy the packages
      ansible.builtin.copy:
        src: "{{ lookup('fileglob', packages ~ '/' ~ item ~ '_*.deb') }}"
        dest: /var/cache/{{ item }}.deb
        mode: "0644"
      loop: [twinrail, "twinrail-{{ role }}"]

    - name: Install the packages
      ansible.builtin.apt:
        deb: /var/cache/{{ item }}.deb
      loop: [twinrail, "twinrail-{{ role }}"]

- name: Create the cluster
  hosts: directors[0]
  gather_facts: false
  tasks:
    - name: Set up the first director
      ansible.builtin.command: >-
        twinrail director init --cluster {{ cluster }} --name {{ inventory_hostname }}
        --rail-a {{ rail_a }} --rail-b {{ rail_b }} --pools --if-needed --output json
      register: init
      changed_when: "'unchanged' not in (init.stdout | from_json)"

- name: Join the other machines
  hosts: directors[1:]:servers
  gather_facts: false
  any_errors_fatal: true
  serial: [1, 1, 100%] # The directors join one at a time.
  vars:
    role: "{{ 'director' if 'directors' in group_names else 'server' }}"
  tasks:
    - name: Look for the machine's configuration
      ansible.builtin.stat:
        path: /etc/twinrail/{{ role }}.toml
      register: configuration

    - name: Create a token
      ansible.builtin.command: twinrail token create --{{ role }} {{ inventory_hostname }}
      delegate_to: "{{ groups.directors[0] }}"
      register: token
      no_log: true
      when: not configuration.stat.exists

    - name: Join
      when: not configuration.stat.exists
      block:
        # Ansible would log a token that is passed on standard input.
        - name: Copy the token
          ansible.builtin.copy:
            content: "{{ token.stdout }}\n"
            dest: /run/twinrail.token
            mode: "0600"
          no_log: true

        - name: Redeem the token
          ansible.builtin.command: >-
            twinrail {{ role }} join --token-file /run/twinrail.token --rail-a {{ rail_a }} --rail-b {{ rail_b }}
      always:
        - name: Remove the token
          ansible.builtin.file:
            path: /run/twinrail.token
            state: absent

- name: Prepare the servers for the application
  hosts: servers
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install nginx without starting it
      ansible.builtin.apt:
        name: [nginx-light, e2fsprogs]
        policy_rc_d: 101

    - name: Leave its start to Twinrail
      ansible.builtin.systemd:
        name: nginx
        enabled: false

    - name: Serve the profile's disk
      ansible.builtin.copy:
        content: "server { listen 80; root /mnt/twinrail/shop/data; }\n"
        dest: /etc/nginx/sites-available/default
        mode: "0644"

    - name: Define the application
      ansible.builtin.copy:
        src: web.toml
        dest: /etc/twinrail/applications.d/
        mode: "0644"

    - name: Wait for the agent
      ansible.builtin.command: twinrail server wait --timeout 60s
      changed_when: false

- name: Deploy the application
  hosts: directors[0]
  gather_facts: false
  tasks:
    - name: Apply the cluster file
      ansible.builtin.command:
        cmd: twinrail apply --file - --wait --timeout 2m --exit-code
        stdin: "{{ lookup('file', 'cluster.toml') }}"
      register: applied
      changed_when: applied.rc == 4
      failed_when: applied.rc not in [0, 4]
