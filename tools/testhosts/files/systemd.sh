# shellcheck shell=sh
# The surroundings of a test host's systemd, which runs as root's user instance on the units of the system.
#
# systemd refuses to work without cgroups that it can write to, and a test host may not change those of the machine.
# It gets plain folders that always look empty. So it stops only the main process of a service, whatever its KillMode.

export XDG_RUNTIME_DIR=/run/user/0 XDG_CONFIG_HOME=/etc
export SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/system:/etc/systemd/user
export SYSTEMD_GENERATOR_PATH=/nonexistent SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/nonexistent

imitate_cgroup() {
    [ ! -e "/run/cgroups/systemd/$1/cgroup.procs" ] || return 0
    mkdir -p "/run/cgroups/systemd/$1"
    ln -sf /dev/null "/run/cgroups/systemd/$1/cgroup.procs"
}

for cgroup in . init.scope app.slice; do imitate_cgroup "$cgroup"; done
for unit in /etc/systemd/system/*.service; do imitate_cgroup "app.slice/${unit##*/}"; done
