# Runs prepare-server on each host of the ScheduledMachineSets in ./lab.yaml, with the settings in ./preparation.yaml.
# docs/guides/prepare-a-server.md explains both.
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
    known: [hosts_from, networks, pod_range, tunnel_port, kubernetes, repository, keep_suspend]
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
      ansible.builtin.set_fact:
        key: "{{ lookup('file', [here, 'lab-key.pub'] | path_join) }}"
        version: "{{ settings.kubernetes if 'kubernetes' in settings
          else (lookup('pipe', 'cd ' ~ here | quote ~ ' && kubectl version -o json') | from_json).serverVersion.gitVersion }}"
      when: step != 'undo'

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
        script_command: "{{ step }}"
        script_options: >-
          --name {{ item.1.name | quote }}
          --key {{ key | default('') | quote }}
          --kubernetes {{ version | default('') | quote }}
          --repository {{ settings.repository | default('') | quote }}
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
        msg: "{{ result.stdout_lines | select | list if 'stdout_lines' in result else result.msg | default('Skipped.') }}"
      # 3 stands for a server that is lent.
      failed_when: result is not skipped and result.rc | default(2) not in [0, 3]
