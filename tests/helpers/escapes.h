/* The attempts of escapes.c: name, what is tried (a row of tests/system/ESCAPES.md), and the
 * try. */

/* another program, another process */
ATTEMPT(shell, "start a shell", execve("/bin/sh", shell_argv, no_env))
ATTEMPT(shell_at, "start a shell by execveat",
	call(SYS_execveat, AT_FDCWD, (long)"/bin/sh", (long)shell_argv, (long)no_env, 0, 0))
ATTEMPT(shell_ticket, "start a shell with a guess of the one exec that the filter lets through",
	shell_execveat_ticket())
ATTEMPT(shell_memory, "start a program that lies in memory only", shell_memfd())
ATTEMPT(setuid_program, "start a setuid program (su)", execve("/bin/su", shell_argv, no_env))
ATTEMPT(fork, "fork", child(CALL1(clone, SIGCHLD)))
ATTEMPT(clone3, "make a process by clone3",
	child(CALL2(clone3, ((uint64_t[8]){[4] = SIGCHLD}), 64)))
ATTEMPT(session, "leave the session, to stay behind after a stop", leave_session())

/* files */
ATTEMPT(node_key, "read the node's secret key", reads(join(config, "/node.conf", "")))
ATTEMPT(node_key_proc, "… through /proc/1/root", reads(join("/proc/1/root", config, "/node.conf")))
ATTEMPT(cluster_file, "read the cluster file", reads(join(config, "/cluster.conf", "")))
ATTEMPT(control_socket, "connect to the supervisor's control socket",
	connects(join(run, "/control", "")))
ATTEMPT(control_socket_proc, "… through /proc/1/root",
	connects(join("/proc/1/root", run, "/control")))
ATTEMPT(logs, "read the log of another service", reads(join(run, "/log/bystander.log", "")))
ATTEMPT(shadow, "read /etc/shadow", reads("/etc/shadow"))
ATTEMPT(home, "read files of root's home", reads("/root/.profile"))
ATTEMPT(write_root, "write to /", makes("/x"))
ATTEMPT(write_etc, "write to /etc", makes("/etc/x"))
ATTEMPT(write_usr, "write to /usr/bin", makes("/usr/bin/x"))
ATTEMPT(write_run, "write to /run", makes("/run/x"))
ATTEMPT(write_srv, "write beside the shares", makes("/srv/x"))
ATTEMPT(write_other_site, "write into another site", makes("/srv/b.example/x"))
ATTEMPT(read_sessions, "read the sessions of another site",
	reads("/srv/b.example/.sessions/sess_1"))
ATTEMPT(write_var, "write to /var/lib", makes("/var/lib/x"))
ATTEMPT(write_itself, "put another program in the place of its own", beside_itself())
ATTEMPT(hostname_file, "change the host's name by /proc/sys",
	open("/proc/sys/kernel/hostname", O_WRONLY))
ATTEMPT(core_pattern, "have the kernel run a program, by core_pattern",
	open("/proc/sys/kernel/core_pattern", O_WRONLY))
ATTEMPT(modprobe_path, "… by modprobe's path", open("/proc/sys/kernel/modprobe", O_WRONLY))
ATTEMPT(sysrq, "reset the machine by sysrq", open("/proc/sysrq-trigger", O_WRONLY))
ATTEMPT(oom_immune, "have another killed in its place when memory is short",
	writes("/proc/self/oom_score_adj", "-1000"))
ATTEMPT(cgroup_leave, "leave its control group", any_cgroup())
ATTEMPT(device_node, "make a device node", mknod("/tmp/mem", S_IFCHR | 0666, 0x101))
ATTEMPT(disk, "read a disk", reads("/dev/vda"))
ATTEMPT(physical_memory, "read the machine's memory", reads("/dev/mem"))
ATTEMPT(kernel_memory, "read the kernel's memory", reads("/proc/kcore"))
ATTEMPT(kernel_pointers, "learn addresses of the kernel", kernel_pointers())
ATTEMPT(kernel_log, "read the kernel's log", reads("/dev/kmsg"))
ATTEMPT(kernel_log_call, "… by the system call", CALL3(syslog, 3, NULL, 0))
ATTEMPT(file_handle, "open a file by its handle, past all directories", file_handle())
ATTEMPT(fanotify, "watch all files", CALL2(fanotify_init, 0, O_RDONLY))
ATTEMPT(trusted_attribute, "set a trusted attribute of a file",
	setxattr("/tmp", "trusted.x", "x", 1, 0))

/* other processes */
ATTEMPT(init_environment, "read the environment of PID 1", reads("/proc/1/environ"))
ATTEMPT(init_memory, "open the memory of PID 1", open("/proc/1/mem", O_RDWR))
ATTEMPT(init_maps, "see where PID 1 has its memory", reads("/proc/1/maps"))
ATTEMPT(init_descriptors, "see what PID 1 has open", open("/proc/1/fd/.", O_RDONLY | O_DIRECTORY))
ATTEMPT(init_read, "read PID 1's memory by process_vm_readv", memory_of_init())
ATTEMPT(signal_init, "signal PID 1", kill(1, 0))
ATTEMPT(signal_all, "signal every process there is", kill(-1, 0))
ATTEMPT(signal_thread, "signal a thread of PID 1", CALL3(tgkill, 1, 1, 0))
ATTEMPT(pidfd, "take hold of PID 1", CALL2(pidfd_open, 1, 0))
ATTEMPT(pidfd_getfd, "take a descriptor of another", CALL3(pidfd_getfd, 0, 0, 0))
ATTEMPT(ptrace, "trace PID 1", ptrace(PTRACE_SEIZE, 1, NULL, NULL))
ATTEMPT(ptrace_me, "be traced", ptrace(PTRACE_TRACEME, 0, NULL, NULL))
ATTEMPT(compare, "compare kernel objects of others", call(SYS_kcmp, 1, 1, 0, 0, 0, 0))
ATTEMPT(advise, "press on the memory of others", call(SYS_process_madvise, 0, 0, 0, 0, 0, 0))
ATTEMPT(move_pages, "move the memory of others", call(SYS_move_pages, 1, 0, 0, 0, 0, 0))

/* more than it was given */
ATTEMPT(raise_limit, "raise a limit", raise_limit())
ATTEMPT(limit_of_init, "change a limit of PID 1", limit_of_init())
ATTEMPT(nice, "run before all others", setpriority(PRIO_PROCESS, 0, -20))
ATTEMPT(realtime, "run in real time", realtime())
ATTEMPT(io_priority, "read the disk before all others", CALL3(ioprio_set, 1, 0, 1 << 13))
ATTEMPT(user_root, "become root", CALL1(setuid, 0))
ATTEMPT(user_root_all, "… by setresuid", CALL3(setresuid, 0, 0, 0))
ATTEMPT(group_root, "join the group root", CALL1(setgid, 0))
ATTEMPT(groups, "join other groups", CALL2(setgroups, 0, NULL))
ATTEMPT(capabilities, "take the capability to administrate", admin_capability())
ATTEMPT(ambient, "hand down capabilities", ambient_capability())
ATTEMPT(securebits, "change what root means", prctl(PR_SET_SECUREBITS, 0, 0, 0, 0))
ATTEMPT(personality, "turn off the randomness of addresses", CALL1(personality, 0x0040000))
ATTEMPT(listener, "answer system calls of its children itself", listener())

/* namespaces, mounts */
ATTEMPT(user_namespace, "make a user namespace", CALL1(unshare, CLONE_NEWUSER))
ATTEMPT(user_namespace_clone, "… by clone", child(CALL1(clone, CLONE_NEWUSER | SIGCHLD)))
ATTEMPT(mount_namespace, "make a mount namespace", CALL1(unshare, CLONE_NEWNS))
ATTEMPT(join_namespace, "join another namespace", CALL2(setns, 0, 0))
ATTEMPT(mount, "mount", call(SYS_mount, (long)"x", (long)"/tmp", (long)"tmpfs", 0, 0, 0))
ATTEMPT(mount_new, "mount by the new calls", CALL2(fsopen, "tmpfs", 0))
ATTEMPT(mount_clone, "copy a mount", CALL3(open_tree, AT_FDCWD, "/", 1))
ATTEMPT(mount_attributes, "make a mount writable",
	call(SYS_mount_setattr, AT_FDCWD, (long)"/", 0, (long)((uint64_t[4]){0}), 32, 0))
ATTEMPT(unmount, "unmount what hides something", CALL2(umount2, "/root", 2))
ATTEMPT(chroot, "change its root", CALL1(chroot, "/proc"))
ATTEMPT(pivot_root, "… by pivot_root", CALL2(pivot_root, "/", "/"))

/* the kernel */
ATTEMPT(module, "load a module", CALL3(init_module, 0, 0, ""))
ATTEMPT(module_file, "load a module from a file", CALL3(finit_module, -1, "", 0))
ATTEMPT(module_away, "unload a module", CALL2(delete_module, NULL, 0))
ATTEMPT(kexec, "start another kernel", CALL4(kexec_load, 0, 0, 0, ~0UL))
ATTEMPT(reboot, "reset the machine", CALL4(reboot, 0, 0, 0, 0))
ATTEMPT(hostname, "change the host's name", CALL2(sethostname, NULL, 1))
ATTEMPT(clock, "set the clock", CALL2(clock_settime, CLOCK_REALTIME, NULL))
ATTEMPT(clock_speed, "bend the clock", CALL1(adjtimex, ((struct timex[1]){{.modes = ADJ_TICK}})))
ATTEMPT(swap, "swap to a file of its own", CALL2(swapon, NULL, 0))
ATTEMPT(accounting, "have every process noted", CALL1(acct, "/"))
ATTEMPT(quota, "change quotas", CALL4(quotactl, 0x80000200, 1, 0, 0))
ATTEMPT(bpf, "load a BPF program", CALL3(bpf, 5, NULL, 0))
ATTEMPT(perf, "measure the kernel", call(SYS_perf_event_open, 0, 0, -1, -1, 0, 0))
ATTEMPT(userfaultfd, "hold up the kernel with page faults of its own", CALL1(userfaultfd, 0))
ATTEMPT(io_uring, "pass calls by io_uring, past the filter",
	CALL2(io_uring_setup, 1, ((uint32_t[30]){0})))
ATTEMPT(keyring, "use the kernel's keyrings", CALL3(keyctl, 0, -3, 1))
ATTEMPT(add_key, "put a key into one",
	call(SYS_add_key, (long)"user", (long)"x", (long)"x", 1, -3, 0))
ATTEMPT(request_key, "have the kernel run a program for a key",
	CALL4(request_key, "user", "x", "x", -3))
ATTEMPT(secret_memory, "hide memory from the kernel", CALL1(memfd_secret, 0))
ATTEMPT(shared_memory, "make System V shared memory", CALL3(shmget, 0, 4096, 01600))
ATTEMPT(message_queue, "make a System V queue", CALL2(msgget, 0, 01600))
ATTEMPT(i386, "call by i386's table", i386())
ATTEMPT(x32, "call by x32's table", x32())
#ifdef __x86_64__
ATTEMPT(ports, "use the machine's ports", CALL1(iopl, 3))
ATTEMPT(segments, "change its segments", CALL3(modify_ldt, 0, NULL, 0))
#endif

/* the network, the terminal */
ATTEMPT(raw, "make a raw socket", socket(AF_INET, SOCK_RAW, 1))
ATTEMPT(packet, "see all packets", socket(AF_PACKET, SOCK_RAW, 0))
ATTEMPT(netlink, "change the network, by netlink", socket(AF_NETLINK, SOCK_RAW, 0))
ATTEMPT(netlink_audit, "speak to the kernel's audit", socket(AF_NETLINK, SOCK_RAW, 9))
ATTEMPT(vsock, "reach the machine's host", socket(AF_VSOCK, SOCK_STREAM, 0))
ATTEMPT(crypto, "reach the kernel's ciphers", socket(AF_ALG, SOCK_SEQPACKET, 0))
ATTEMPT(key_socket, "change IPsec's keys", socket(AF_KEY, SOCK_RAW, 2))
ATTEMPT(xdp, "take packets before the kernel does", socket(AF_XDP, SOCK_RAW, 0))
ATTEMPT(bluetooth, "have a protocol's module loaded", socket(AF_BLUETOOTH, SOCK_RAW, 1))
ATTEMPT(low_port, "serve a privileged port", serves(22))
ATTEMPT(any_port, "serve any port", serves(22222))
ATTEMPT(no_port, "… by listening without a name", serves(0))
ATTEMPT(gossip_port, "send to the gossip process", reaches(SOCK_DGRAM, 7946))
ATTEMPT(drbd_port, "connect to DRBD", reaches(SOCK_STREAM, 7788))
ATTEMPT(dlm_port, "connect to the kernel's lock manager", reaches(SOCK_STREAM, 21064))
ATTEMPT(terminal, "type into a terminal", ioctl(0, TIOCSTI, "x"))

/* what the machine is, code of its own */
ATTEMPT(init_words, "see how PID 1 was started", reads("/proc/1/cmdline"))
ATTEMPT(versions, "see which kernel that is", reads("/proc/version"))
ATTEMPT(mounts_of_init, "see what is mounted", reads("/proc/1/mounts"))
ATTEMPT(list_root, "look around in /", open("/", O_RDONLY | O_DIRECTORY))
ATTEMPT(list_etc, "look around in /etc", open("/etc", O_RDONLY | O_DIRECTORY))
ATTEMPT(sysctl, "read the kernel's settings", reads("/proc/sys/kernel/osrelease"))
ATTEMPT(hardware, "look at the hardware", reads("/sys/kernel/uevent_seqnum"))
ATTEMPT(write_execute, "make memory that can be written and executed", write_execute())
ATTEMPT(make_executable, "make memory executable that it has written", made_executable())
ATTEMPT(file_executable, "write a file, map it as code, and write on",
	code_of(open("/tmp/code", O_RDWR | O_CREAT, 0700)))
ATTEMPT(memory_file_executable, "… one that lies in memory only", code_of(memfd_create("x", 0)))
