# Runs prepare-server on each host of the ScheduledMachineSets in ./lab.yaml, with the settings in ./preparation.yaml.
# It then logs in to each host as the cluster will. docs/guides/prepare-a-server.md explains both files.
#
#   ansible-playbook servers/prepare.yaml --ask-become-pass [-e command=check|apply|undo] [-e only=lab-1,lab-2]
- name: Read the list of servers
  # With --limit this play would be skipped, and the run would succeed without doing anything.
  hosts: "{{ 'localhost' if ansible_limit is undefined else undef(hint='Write -e only=NAME in place of --limit.') }}"
  gather_facts: false
  vars:
    here: "{{ lookup('env', 'PWD') }}"
    settings_file: "{{ here }}/preparation.yaml"
    hosts_file: "{{ [here, settings.hosts_from | default('lab.yaml')] | path_join }}"
    step: "{{ command | default('check' if ansible_check_mode else 'apply') }}"
    known: [hosts_from, networks, pod_range, tunnel_port, kubernetes, repository, repository_key, keep_suspend, check_login]
  tasks:
    - name: Read both files
      block:
        - name: Read the settings
          ansible.builtin.set_fact:
            settings: "{{ (lookup('file', settings_file) if settings_file is exists else '') | from_yaml | default({}, true) }}"

        - name: Read the sets
          ansible.builtin.set_fact:
            sets: "{{ lookup('file', hosts_file) | from_yaml_all | select | selectattr('kind', '==', 'ScheduledMachineSet') | list }}"
      rescue:
        - name: Stop if a file cannot be read
          ansible.builtin.fail:
            msg: >-
              Cannot read {{ hosts_file if settings is defined else settings_file }}.
              Check that it exists, is saved as UTF-8, and is valid YAML. The error above has the details.

    - name: Stop if a setting is unknown
      ansible.builtin.fail:
        msg: >-
          preparation.yaml has the unknown setting {{ settings | reject('in', known) | join(', ') }}.
          Use only {{ known | join(', ') }}.
      when: settings | reject('in', known) | list | length > 0

    - name: Read the key and the cluster's version
      when: step != 'undo'
      block:
        - name: Read the key
          ansible.builtin.set_fact:
            key: "{{ lookup('file', [here, 'lab-key.pub'] | path_join) }}"

        - name: Read the cluster's version
          ansible.builtin.set_fact:
            version: "{{ settings.kubernetes if 'kubernetes' in settings
              else (lookup('pipe', 'cd ' ~ here | quote ~ ' && kubectl version -o json') | from_json).serverVersion.gitVersion }}"
      rescue:
        - name: Stop if either is missing
          ansible.builtin.fail:
            msg: >-
              {{ 'Cannot read lab-key.pub. Make it as docs/guides/prepare-a-server.md says.' if key is undefined
              else 'kubectl does not reach the cluster. Repair that, or write its version under kubernetes in preparation.yaml.' }}

    - name: Add each host
      loop: "{{ sets | subelements('spec.hosts', skip_missing=true) }}"
      loop_control: {label: "{{ item.1.name }}"}
      changed_when: false
      vars:
        remote: "{{ item.0.spec.template.spec.infrastructureSpec.spec | combine(item.1.infrastructure | default({})) }}"
      ansible.builtin.add_host:
        name: "{{ item.1.name }}"
        groups: lent
        ansible_host: "{{ remote.address | default(item.1.name) }}"
        ansible_port: "{{ remote.port | default(omit) }}"
        login_key: "{{ [here, 'lab-key'] | path_join }}"
        port_is_listed: "{{ 'port' in remote }}"
        login_wanted: "{{ settings.check_login | default(true) | bool }}"
        script_command: "{{ step }}"
        script_options: >-
          --name {{ item.1.name | quote }}
          --host-id {{ item.1.hostID | default('') | quote }}
          --key {{ key | default('') | quote }}
          --kubernetes {{ version | default('') | quote }}
          --repository {{ settings.repository | default('') | quote }}
          --repository-key {{ settings.repository_key | default('') | quote }}
          --tunnel-port {{ settings.tunnel_port | default(8472) | quote }}
          --pod-range {{ settings.pod_range | default('') | quote }}
          --workstation {{ item.1.labels['workstation-login'] | default('') | quote }}
          {% for network in [settings.networks | default([])] | flatten %}--network {{ network | quote }} {% endfor %}
          {{ '--keep-suspend' if item.1.name in [settings.keep_suspend | default([])] | flatten else '' }}

    - name: Stop if a host is not in the list
      ansible.builtin.fail:
        msg: "Name only hosts of a ScheduledMachineSet. The list has: {{ groups.lent | default(['none']) | join(', ') }}."
      when: "'lent' not in groups or (only | default('')).split(',') | select | reject('in', groups.lent) | list | length > 0"

- name: Run prepare-server
  hosts: "{{ only | default('lent') }}"
  gather_facts: false
  become: true
  vars:
    ansible_ssh_host_key_checking: true
    # Ansible before 2.21.6 misses the password prompt of sudo-rs. Ubuntu has the classic sudo beside it, as sudo.ws.
    ansible_become_exe: sh -c 'exec "$(command -v sudo.ws || echo sudo)" "$@"' sudo
    ansible_su_exe: su
    # root may not be allowed to read the script in a home on NFS.
    ansible_remote_tmp: /tmp
    untried: No login was tried
  tasks:
    - name: Run it on each server, which can take a few minutes
      ansible.builtin.script:
        cmd: prepare-server {{ script_command | quote }} {{ script_options }}
        executable: /bin/sh
      check_mode: "{{ ansible_check_mode and script_command != 'check' }}"
      register: result
      changed_when: "'Doing: ' in result.stdout | default('')"
      failed_when: false

    - name: Show what it has done
      ansible.builtin.debug:
        msg: >-
          {{ result.stdout_lines | select | reject('match', untried) | list if 'stdout_lines' in result
          else result.msg | default('Skipped.') }}
      # 3 stands for a server that is lent.
      failed_when: result is not skipped and result.rc | default(2) not in [0, 3]

    - name: Check the result
      when: untried in result.stdout | default('')
      check_mode: false
      block:
        - name: Note how Ansible reaches the server
          ansible.builtin.set_fact:
            route: "{{ lookup('config', 'ssh_args', plugin_type='connection', plugin_name='ssh') }}"
            tries_login: "{{ login_wanted | bool and login_key is exists }}"

        # k0smotron runs these commands of sudo, and reads their output. It does not have the ports in ~/.ssh/config.
        - name: Log in as the cluster will
          ansible.builtin.raw: >-
            {% if not port_is_listed | bool %}
            port=${SSH_CONNECTION##* }; [ "${port:-22}" = 22 ] || ss -Hltn sport = :22 | grep -qvE ' (127[.]|.::1.:)' ||
            { echo "sshd does not have port 22. Add port: $port after the address in the list"; exit; };
            {% endif %}
            sudo -n -l >/dev/null && sudo -n -- "${SHELL:-sh}" -c 'echo "$SUDO_USER is $(id -un)"'
          become: false
          vars:
            ansible_become: false
            ansible_ssh_use_tty: false
            # ssh takes the first value of each option, so neither an open connection nor an agent's key can help.
            ansible_ssh_args: >-
              -T -l lending -i {{ login_key | quote }} -o IdentitiesOnly=yes -o IdentityAgent=none -o BatchMode=yes
              -o PreferredAuthentications=publickey -o ControlPath=none {{ route }}
          register: login
          changed_when: false
          failed_when: false
          ignore_unreachable: true
          when: tries_login

        - name: Stop if the login has failed
          when: tries_login and login.stdout | default('') | trim != 'lending is root'
          block:
            # sshd does not log that it has looked for the key elsewhere, or that it wants a second factor.
            - name: Read what the server has logged, and sshd's unusual settings for that login
              ansible.builtin.raw: >-
                log=$(journalctl --quiet --since=-1min --output=cat -t sshd -t sshd-session -t sudo |
                grep -E 'lending|refused|userauth_pubkey' | grep -vE 'pam_unix.*session| : (TTY|PWD)=' | tail -n 4);
                echo "$log";
                from=$(echo "$log" | sed -n 's/.*authenticating user lending \([^ ]*\) .*/\1/p' | tail -n 1);
                [ -z "$from" ] || PATH=$PATH:/usr/sbin sshd -T -C "user=lending,host=$from,addr=$from" |
                grep -E '^(authorizedkeysfile|authenticationmethods) ' |
                grep -vE ' (any|publickey|(%h/)?[.]ssh/authorized_keys)( |$)' | sed 's/^/sshd has the setting /'
              register: log
              changed_when: false
              failed_when: false
              ignore_unreachable: true

            - name: Say why the cluster cannot use the server
              vars:
                printed: "{{ login.stdout | default('') }} {{ login.stderr | default(login.msg) }}"
              ansible.builtin.fail:
                msg: >-
                  The cluster's login as lending has failed, so the server does not count as prepared.
                  The login printed: {{ printed | trim | default('nothing', true) }}.
                  The server logged: {{ log.stdout_lines | default([]) | select | join('; ') | default('nothing', true) }}.
                  docs/guides/prepare-a-server.md#if-the-login-fails has the usual causes.
                  If only the cluster may log in as lending, write 'check_login: false' in preparation.yaml.

        - name: Show the result
          ansible.builtin.debug:
            msg: >-
              {{ 'It is prepared.' if tries_login
              else untried ~ ', because ' ~ (login_key ~ ' is missing.' if login_wanted | bool else 'check_login is false.') }}
