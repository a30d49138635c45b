# A web node: lighttpd on the web address, static files from the shares, PHP from the php nodes.
description = web node
role = web
boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng button evdev i6300esb
# Disks of other kinds; sd_mod last: once it is loaded, they are there.
boot-modules = virtio_scsi ahci nvme sd_mod
# A machine whose supervisor hangs, while its kernel still answers for its addresses, is reset by it.
watchdog = 30s
# Linux would add four retries to the one that `backends` allows a connection to a php node.
sysctl = net.ipv4.tcp_syn_linear_timeouts=0
# No service here loads a module later on, and nobody else is to.
lock-down = yes
services = log kernel names network clock gossip settings agent %{operator} share@%{shares} backends visitors lighttpd spool ssh-forward@%{ssh} web@%{leases.web} health@%{health-port} monitor metrics@%{metrics-port} %{syslog} %{notify} memory %{updates}
