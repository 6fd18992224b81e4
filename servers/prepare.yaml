# Runs prepare-server on the hosts that `fivespot prepare` has chosen, and then logs in to each as the cluster will.
# That command names its plan in the variable FIVESPOT_PREPARE_PLAN.
- name: Read the list of servers
  # With --limit this play would be skipped, and the run would succeed without doing anything.
  # This line is read without a host, so the only variables that it does not know are those of -e.
  hosts: >-
    {{ undef(hint='Run fivespot prepare FILE in place of the playbook.') if not lookup('env', 'FIVESPOT_PREPARE_PLAN')
    else undef(hint='Write --only NAME in place of --limit.') if ansible_limit is defined
    else undef(hint='The playbook has no option ' ~ query('varnames', unknown) | join(', ') ~ '. See fivespot prepare --help.')
    if query('varnames', unknown) else 'localhost' }}
  gather_facts: false
  vars:
    unknown: "^(?!_|ansible_|vault_|(unknown|groups|hostvars|omit|play_hosts|playbook_dir|role_names|vars)$)"
  tasks:
    - name: Read the hosts
      ansible.builtin.set_fact:
        plan: "{{ lookup('file', lookup('env', 'FIVESPOT_PREPARE_PLAN')) | from_json }}"

    - name: Add each host
      loop: "{{ plan.hosts }}"
      loop_control: {label: "{{ item.title }}"}
      changed_when: false
      ansible.builtin.add_host:
        name: "{{ item.title }}"
        groups: fivespot_chosen
        ansible_host: "{{ item.address }}"
        ansible_port: "{{ item.port | default(omit) }}"
        refusal: "{{ item.refusal }}"
        login_key: "{{ item.login_key }}"
        port_is_listed: "{{ 'port' in item }}"
        login_wanted: "{{ plan.check_login }}"
        script_arguments: >-
          {{ ('check-undo' if plan.undo else 'check') if ansible_check_mode else ('undo' if plan.undo else 'apply') }}
          {{ item.options }} --kubernetes {{ plan.kubernetes | quote }}

- name: Run prepare-server
  hosts: fivespot_chosen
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
    - name: Stop if the cluster could not use the server
      ansible.builtin.fail:
        msg: "Refused: {{ refusal }}"
      when: refusal != ''

    - name: Run it on each server, which can take a few minutes
      vars:
        # Ansible removes this folder, in newer releases already at the end of the task.
        pack: >-
          file={{ lookup('config', 'DEFAULT_LOCAL_TMP') | quote }}/prepare-server.$$;
          sh {{ playbook_dir | quote }}/pack >"$file" && echo "$file"
      ansible.builtin.script:
        cmd: "{{ lookup('pipe', pack) | quote }} {{ script_arguments }}"
        executable: /bin/sh
      # In Ansible's check mode, the script has a command that changes nothing.
      check_mode: false
      register: result
      changed_when: "'Doing: ' in result.stdout | default('')"
      failed_when: false

    - name: Show what it has done
      ansible.builtin.debug:
        msg: >-
          {{ result.stdout_lines | select | reject('match', untried) | list if 'stdout_lines' in result
          else result.msg }}
      # 3 stands for a server that is lent, on which only the keys change.
      failed_when: result.rc | default(2) not in [0, 3]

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
                logged: "{{ log.stdout_lines | default([]) | select | join('; ') }}"
                remedies: "{{ lookup('file', playbook_dir ~ '/login-remedies.yaml') | from_yaml }}"
              ansible.builtin.fail:
                msg: >-
                  The cluster's login as lending has failed, so the server does not count as prepared.
                  The login printed: {{ printed | trim | default('nothing', true) }}.
                  The server logged: {{ logged | default('nothing', true) }}.
                  {% for each in remedies if each.signs | select('in', printed ~ logged) | list %}{% if loop.first %}{{
                  each.cause }} {{ each.remedy | replace('KEYFILE', login_key) }}
                  Then prepare the server again.{% endif %}{% endfor %}
                  If only the cluster may log in as lending, or key_from leaves out your computer,
                  write 'check_login: false' in preparation.yaml.

        - name: Show the result
          ansible.builtin.debug:
            msg: >-
              {{ ('The cluster can log in.' if result.rc == 3 else 'It is prepared.') if tries_login
              else untried ~ ', because ' ~ (login_key ~ ' is missing.' if login_wanted | bool else 'check_login is false.') }}
