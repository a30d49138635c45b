/* The features of the program. main() is in src/main.c. */
#include "services/nfs/changes/feature.h"
#include "services/nfs/nfsd/feature.h"
#include "services/nfs/share/feature.h"
#include "services/node/address/feature.h"
#include "services/node/balancer/feature.h"
#include "services/node/check/feature.h"
#include "services/node/clock/feature.h"
#include "services/node/hetzner/feature.h"
#include "services/node/kernel/feature.h"
#include "services/node/names/feature.h"
#include "services/node/network/feature.h"
#include "services/node/node/feature.h"
#include "services/node/outgoing/feature.h"
#include "services/node/vm/feature.h"
#include "services/operation/agent/feature.h"
#include "services/operation/backup/feature.h"
#include "services/operation/dashboard/feature.h"
#include "services/operation/examine/feature.h"
#include "services/operation/machine/feature.h"
#include "services/operation/monitor/feature.h"
#include "services/operation/move/feature.h"
#include "services/operation/notify/feature.h"
#include "services/operation/operator/feature.h"
#include "services/operation/quarantine/feature.h"
#include "services/operation/settings/feature.h"
#include "services/operation/site/feature.h"
#include "services/operation/syslog/feature.h"
#include "services/operation/updates/feature.h"
#include "services/php/apache/feature.h"
#include "services/php/limits/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/processes/feature.h"
#include "services/php/shell/feature.h"
#include "services/php/tasks/feature.h"
#include "services/php/time-zone/feature.h"
#include "services/php/versions/feature.h"
#include "services/php/wake/feature.h"
#include "services/sites/database/feature.h"
#include "services/sites/import/feature.h"
#include "services/sites/mail/feature.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/ssh/feature.h"
#include "services/storage/dlm/feature.h"
#include "services/storage/drbd/feature.h"
#include "services/storage/ocfs2/feature.h"
#include "services/storage/quota/feature.h"
#include "services/storage/scrub/feature.h"
#include "services/web/access-log/feature.h"
#include "services/web/backends/feature.h"
#include "services/web/certificates/feature.h"
#include "services/web/https/feature.h"
#include "services/web/lighttpd/feature.h"
#include "services/web/nginx/feature.h"
#include "services/web/page-cache/feature.h"

/* `supervisor help` lists their verbs and keys in this order. */
/* clang-format off */
const struct feature *const features[] = {
	&node_feature,
	&names_feature,
	&clock_feature,
	&agent_feature,
	&check_feature,
	&address_feature,
	&drbd_feature,
	&dlm_feature,
	&ocfs2_feature,
	&nfsd_feature,
	&changes_feature,
	&share_feature,
	&share_files_feature,
	&quota_feature,
	&scrub_feature,
	&settings_feature,
	&site_feature,
	&backup_feature,
	&examine_feature,
	&processes_feature,
	&database_feature,
	&mail_feature,
	&versions_feature,
	&php_cgi_feature,
	&limits_feature,
	&tasks_feature,
	&time_zone_feature,
	&access_log_feature,
	&apache_feature,
	&shell_feature,
	&wake_feature,
	&lighttpd_feature,
	&nginx_feature,
	&page_cache_feature,
	&backends_feature,
	&certificates_feature,
	&https_feature,
	&ssh_feature,
	&operator_feature,
	&machine_feature,
	&network_feature,
	&hetzner_feature,
	&balancer_feature,
	&monitor_feature,
	&notify_feature,
	&dashboard_feature,
	&syslog_feature,
	&updates_feature,
	&import_feature,
	&vm_feature,
	&kernel_feature,
	&quarantine_feature,
	&move_feature,
	&outgoing_feature,
	NULL,
};
/* clang-format on */
