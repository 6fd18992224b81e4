# Protects the GPUs of the owner's containers.

# A reload of systemd takes away the devices that NVIDIA's hook has given a container behind runc's back.
check_gpu_containers() {
    # A request to Docker's socket would start it.
    has docker && is_active docker && [ "$(docker info --format '{{.CgroupDriver}}')" = systemd ] || return 0
    format='{{.Name}} runtime={{.HostConfig.Runtime}} {{json .HostConfig.DeviceRequests}} {{json .HostConfig.Devices}}'
    containers=$(docker ps --quiet | xargs -r docker inspect --format "$format {{.Id}}" |
        awk '/\["gpu"|,"gpu"[],]|runtime=nvidia/ && !/"cdi"|\/dev\/nvidia/ { print substr($1, 2), $NF }' |
        while read -r container id; do systemd_allows_gpu "$id" || printf ' %s' "$container"; done)
    [ -z "$containers" ] || refuse "These Docker containers would lose their GPU:$containers." \
        "Have the owner start them with '--device nvidia.com/gpu=all' in place of '--gpus'."
}

# Newer releases of Docker and of NVIDIA's toolkit can serve --gpus through CDI, and runc then tells systemd of the
# devices. They decide that at each start, so their versions prove nothing. 195 is the major number of NVIDIA's devices.
systemd_allows_gpu() { systemctl show --property=DeviceAllow "docker-$1.scope" | grep -q '/dev/char/195:'; }
