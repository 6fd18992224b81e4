# Why the cluster's login fails on a server that has all its changes. prepare.yaml prints the first entry that has a sign
# in what the login printed or the server logged. It writes the file of the cluster's key in place of KEYFILE.
- signs: [pam_access]
  cause: PAM's access list does not admit the user lending.
  remedy: If the owner agrees, begin /etc/security/access.conf with the line '+:lending:ALL'.
- signs: [not listed in AllowUsers, listed in AllowGroups]
  cause: sshd admits only certain users or groups.
  remedy: >-
    If the owner agrees, add the lines 'Match User lending', 'AllowUsers lending' and 'AllowGroups lending' above all
    other Match blocks of sshd, also those in /etc/ssh/sshd_config.d. If there is none, put them at the end of
    /etc/ssh/sshd_config. Then reload sshd.
- signs: [authorizedkeysfile]
  cause: sshd looks for keys in a central place.
  remedy: >-
    If the owner agrees, add the lines 'Match User lending' and 'AuthorizedKeysFile .ssh/authorized_keys' above all
    other Match blocks of sshd, also those in /etc/ssh/sshd_config.d. If there is none, put them at the end of
    /etc/ssh/sshd_config. Then reload sshd.
- signs: [not in PubkeyAcceptedAlgorithms]
  cause: sshd bans the key's type.
  remedy: >-
    If the owner agrees, add the lines 'Match User lending' and 'PubkeyAcceptedAlgorithms +ssh-ed25519' above all other
    Match blocks of sshd, also those in /etc/ssh/sshd_config.d. If there is none, put them at the end of
    /etc/ssh/sshd_config. Then reload sshd.
- signs: [authenticationmethods]
  cause: sshd asks for a second factor.
  remedy: >-
    If the owner agrees, add the lines 'Match User lending' and 'AuthenticationMethods publickey' above all other Match
    blocks of sshd, also those in /etc/ssh/sshd_config.d. If there is none, put them at the end of /etc/ssh/sshd_config.
    Then reload sshd.
- signs: [UNPROTECTED PRIVATE KEY]
  cause: Others may read the key's file on your computer.
  remedy: Run 'chmod 600 KEYFILE' there.
- signs: [lending is root]
  cause: A login script prints further lines, which break the cluster's uploads.
  remedy: In /etc/bash.bashrc or /etc/ssh/sshrc, put '[ -t 1 ] &&' in front of the command that prints.
- signs: [pam_, by PAM]
  cause: A module of PAM, such as a list or a second factor, turns the user lending away.
  remedy: If the owner agrees, exempt that user in the module's settings. The cluster has only its key.
- signs: [Permission denied]
  cause: The server does not accept the key.
  remedy: >-
    Check that 'ssh-keygen -y -f KEYFILE' prints the key in KEYFILE.pub, without asking for a passphrase. To remove a
    passphrase, run 'ssh-keygen -p -f KEYFILE' and enter an empty one.
