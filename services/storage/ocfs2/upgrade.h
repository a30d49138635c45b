/*
 * What a filesystem can only be given while nobody has it mounted: counters of what each user
 * fills, which those of earlier releases lack, so that no site can have a quota.
 *
 * tunefs.ocfs2 adds them. It would ask a cluster manager that we have not got, so meanwhile the
 * filesystem says that it belongs to one machine alone. No release mounts it like that (each says
 * "cluster_stack=", which the kernel then refuses): after a power cut in the middle nobody can use
 * what is half done, and the next start finishes it.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_UPGRADE_H
#define SUPERVISOR_SERVICES_OCFS2_UPGRADE_H

/*
 * On the one node that formats, before its lock manager starts: the other one cannot come to mount
 * it meanwhile. If that one was switched off last, it needs no consent, and nothing is done.
 * Whether a site has a quota does not count: what was applied to the running cluster lies on this
 * very filesystem. 0: it can be mounted, whether or not something was added; -1: it cannot, with a
 * message printed.
 */
int upgrade_filesystem(const char *device);

#endif
