# A PHP node: the shares over NFS with a client cache, and php-cgi workers that web nodes reach by FastCGI.
description = PHP node
role = php
boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng button evdev i6300esb
# Disks of other kinds; sd_mod last: once it is loaded, they are there.
boot-modules = virtio_scsi ahci nvme sd_mod
# A machine whose supervisor hangs, while its kernel still answers for its addresses, is reset by it.
watchdog = 30s
# A page that waits for the answer of a database server whose machine is gone hears of it from the next one: it is told that there is no such
# connection when it asks whether the other end is still there (mysqlnd does, by SO_KEEPALIVE).
sysctl = net.ipv4.tcp_keepalive_time=2 net.ipv4.tcp_keepalive_intvl=1 net.ipv4.tcp_keepalive_probes=60
# Each site's total-memory limits its open files and socket buffers. The kernel's limits for the whole machine are lower, and one site could use them up.
sysctl = fs.file-max=1000000000 "net.ipv4.tcp_mem=268435456 268435456 268435456" "net.ipv4.udp_mem=268435456 268435456 268435456"
# The same for process ids, and for closed sockets that still send: `processes` and `sockets` limit them.
sysctl = kernel.pid_max=4194304 net.ipv4.tcp_max_orphans=16777216
# A connection in TIME_WAIT belongs to no site, but keeps one of the 28,232 ports to its server. Beyond this number, one is forgotten at once.
sysctl = net.ipv4.tcp_max_tw_buckets=8192
# All sites share the connection to a file server: little may wait to be written in front of the neighbour's requests.
sysctl = vm.dirty_background_bytes=4194304 vm.dirty_bytes=16777216
# No service here loads a module later on, and nobody else is to.
lock-down = yes
# The modules of share@ and swap: the first site may start after the lock-down.
services = module@nfsv4 module@tcp_diag module@zram module@zstd
# Of several alarms the first service's is shown to the other nodes: name servers and updates come last.
services = log kernel names network clock gossip settings agent %{operator} cachefiles php-versions %{outgoing} share@%{shares} php-cgi@%{shares} apache@%{shares.htaccess} warm-up@%{shares.warm-up} keep-warm@%{shares.warm-up} cron@%{shares.cron} command@%{shares} ssh@%{ssh} transfer@%{shares.ssh} turn-away monitor metrics@%{metrics-port} %{syslog} memory site-limits runaways nameserver@%{nameservers} %{updates}
