/* Fixed ports that several features know. docs/reference/ports.md lists all. */
#ifndef SUPERVISOR_CLUSTERFILE_PORTS_H
#define SUPERVISOR_CLUSTERFILE_PORTS_H

#define NFS_PORT 2049

#endif
