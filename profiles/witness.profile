# The third vote of a cluster on two hosts. The file servers give it no site's files.
description = a node that only votes
role = witness
boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng button evdev i6300esb
boot-modules = virtio_scsi ahci nvme sd_mod
watchdog = 30s
lock-down = yes
services = log kernel names network clock gossip settings agent %{operator} monitor metrics@%{metrics-port} %{syslog} memory %{updates}
