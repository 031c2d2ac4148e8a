# Runs systemd in its own namespaces, so that a test can start real units. Source this file; don't run it.
# shellcheck shell=bash

sandbox= # PID of the process that runs systemd
cgroup=

in_sandbox() { nsenter --target "$(pgrep -P "$sandbox")" --all "$@"; }

# boot_systemd starts systemd with no services, on an overlay of the root file system and with this machine's
# network. DIRECTORY becomes /home/USER, and gossip-price is installed: boot_systemd USER DIRECTORY LOG
boot_systemd() {
  need pgrep procps
  ! can_install || need systemctl systemd
  cgroup=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/gossip-price-$$
  [ "$(id -u)" = 0 ] && [ -x /lib/systemd/systemd ] && mkdir "$cgroup" || return 1
  # shellcheck disable=SC2016 # expanded by the inner shell
  (echo "$BASHPID" >"$cgroup/cgroup.procs" && exec unshare --mount --pid --cgroup --uts --ipc --fork --kill-child bash -euc '
    mount --make-rprivate /
    mount -t tmpfs machine /mnt
    mkdir /mnt/{new,work,root}
    mount -t overlay machine -o lowerdir=/,upperdir=/mnt/new,workdir=/mnt/work /mnt/root
    cd /mnt/root
    for dir in dev run tmp home etc/systemd/system; do mount -t tmpfs -o mode=755 empty "$dir"; done
    for device in null zero full random urandom tty ptmx; do touch "dev/$device" && mount --bind "/dev/$device" "dev/$device"; done
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup sys/fs/cgroup
    mkdir "home/$0" old
    mount --bind "$1" "home/$0"
    install "$2" usr/local/bin/
    echo "$0:x:$(stat -c %u:%g "home/$0")::/home/$0:/bin/sh" >>etc/passwd
    for unit in sysinit basic multi-user; do printf "[Unit]\nDefaultDependencies=no\n" >"etc/systemd/system/$unit.target"; done
    pivot_root . old
    umount --lazy /old
    exec env -i container=test SYSTEMD_UNIT_PATH=/etc/systemd/system /lib/systemd/systemd --unit=multi-user.target' \
    "$1" "$2" "$(command -v gossip-price)") 2>>"$3" &
  sandbox=$!
  (wait_for 20 "systemd runs" in_sandbox systemctl --quiet is-system-running 2>/dev/null) && return
  kill -KILL "$sandbox" 2>/dev/null || true
  sandbox=
  return 1
}

# halt_systemd kills systemd and its services.
halt_systemd() {
  if [ -n "$sandbox" ]; then
    kill -KILL "$(pgrep -P "$sandbox")"
    wait "$sandbox" || true
  fi
  [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -delete
}
