# Runs prepare-server on the hosts that `fivespot prepare` has chosen, and then logs in to each as the cluster will.
#
# By itself, it asks that command for the hosts of ./lab.yaml, with ./preparation.yaml and ./lab-key.pub:
#
#   ansible-playbook servers/prepare.yaml --ask-become-pass [--check] [-e command=check|apply|undo] [-e only=lab-1,lab-2]
- name: Read the list of servers
  # With --limit this play would be skipped, and the run would succeed without doing anything.
  # This line is read without a host, so the only variables that it does not know are those of -e.
  hosts: >-
    {{ undef(hint='Write --only NAME, or for the playbook -e only=NAME, in place of --limit.') if ansible_limit is defined
    else undef(hint='The playbook has no option ' ~ query('varnames', unknown) | join(', ') ~ '. Use only command and only.')
    if query('varnames', unknown) else 'localhost' }}
  gather_facts: false
  vars:
    unknown: "^(?!_|ansible_|vault_|(command|only|unknown|groups|hostvars|omit|play_hosts|playbook_dir|role_names|vars)$)"
  tasks:
    - name: Read the options
      ansible.builtin.set_fact:
        here: "{{ lookup('env', 'PWD') }}"
        plan_file: "{{ lookup('env', 'FIVESPOT_PREPARE_PLAN') }}"
        step: >-
          {{ {'check': 'check', 'apply': 'check' if ansible_check_mode else 'apply',
          'undo': 'check-undo' if ansible_check_mode else 'undo'}.get(command | default('apply'), '') }}

    - name: Stop if an option is wrong
      ansible.builtin.fail:
        msg: "{{ 'Write --only in place of -e only.' if step else 'command has to be check, apply or undo.' }}"
      when: step == '' or (plan_file != '' and only is defined)

    - name: Find the file with the sets
      when: plan_file == ''
      block:
        - name: Read the setting hosts_from
          vars:
            settings: "{{ lookup('file', here ~ '/preparation.yaml') if (here ~ '/preparation.yaml') is exists else '' }}"
          ansible.builtin.set_fact:
            hosts_file: "{{ (settings | from_yaml | default({}, true)).hosts_from | default('lab.yaml', true) }}"
      rescue:
        - name: Stop if the settings cannot be read
          ansible.builtin.fail:
            msg: Cannot read preparation.yaml. Check that it is saved as UTF-8, and is valid YAML.

    - name: Ask fivespot for the hosts
      ansible.builtin.command:
        argv: >-
          {{ ['fivespot', 'prepare', '--print-plan'] + (['--undo'] if 'undo' in step else [])
          + (['--only=' ~ only] if only is defined else []) + ['--', hosts_file] }}
        chdir: "{{ here }}"
      become: false
      check_mode: false
      register: answer
      changed_when: false
      failed_when: false
      when: plan_file == ''

    - name: Stop if it has no answer
      ansible.builtin.fail:
        msg: >-
          {{ answer.stderr if answer.stderr | default('') is search('(?m)^fivespot: ')
          else 'The playbook needs the command fivespot of the same release on the PATH. Install it with pipx. '
          ~ answer.stderr | default(answer.msg, true) }}
      when: plan_file == '' and answer.rc | default(1) != 0

    - name: Read the hosts
      ansible.builtin.set_fact:
        plan: "{{ (lookup('file', plan_file) if plan_file else answer.stdout) | from_json }}"

    - name: Find the cluster's version
      when: "'undo' not in step"
      block:
        - name: Read the cluster's version
          ansible.builtin.set_fact:
            version: "{{ plan.kubernetes if plan.kubernetes
              else (lookup('pipe', 'cd ' ~ here | quote ~ ' && kubectl version -o json') | from_json).serverVersion.gitVersion }}"
      rescue:
        - name: Stop if it is not known
          ansible.builtin.fail:
            msg: kubectl does not reach the cluster. Repair that, or write its version under kubernetes in preparation.yaml.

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
        script_arguments: "{{ step }} {{ item.options }} --kubernetes {{ version | default('') | quote }}"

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
      # 3 stands for a server that is lent.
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
              {{ 'It is prepared.' if tries_login
              else untried ~ ', because ' ~ (login_key ~ ' is missing.' if login_wanted | bool else 'check_login is false.') }}
