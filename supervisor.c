/* The features of the program. main() is in src/main.c. */
#include "services/address/feature.h"
#include "services/agent/feature.h"
#include "services/backends/feature.h"
#include "services/certificates/feature.h"
#include "services/changes/feature.h"
#include "services/check/feature.h"
#include "services/clock/feature.h"
#include "services/database/feature.h"
#include "services/dlm/feature.h"
#include "services/drbd/feature.h"
#include "services/hetzner/feature.h"
#include "services/https/feature.h"
#include "services/import/feature.h"
#include "services/kernel/feature.h"
#include "services/lighttpd/feature.h"
#include "services/machine/feature.h"
#include "services/mail/feature.h"
#include "services/names/feature.h"
#include "services/network/feature.h"
#include "services/nfsd/feature.h"
#include "services/node/feature.h"
#include "services/ocfs2/feature.h"
#include "services/operator/feature.h"
#include "services/php-cgi/feature.h"
#include "services/quota/feature.h"
#include "services/settings/feature.h"
#include "services/share-files/feature.h"
#include "services/share/feature.h"
#include "services/ssh/feature.h"
#include "services/vm/feature.h"
#include "services/backup/feature.h"
#include "services/monitor/feature.h"
#include "services/notify/feature.h"
#include "services/dashboard/feature.h"
#include "services/syslog/feature.h"
#include "services/wake/feature.h"
#include "services/nginx/feature.h"
#include "services/page-cache/feature.h"

/* `supervisor help` lists their verbs and keys in this order. */
const struct feature *const features[] = {
	&node_feature,	       &names_feature,	    &clock_feature,
	&agent_feature,	       &check_feature,	    &address_feature,
	&drbd_feature,	       &dlm_feature,	    &ocfs2_feature,
	&nfsd_feature,	       &changes_feature,    &share_feature,
	&share_files_feature,  &quota_feature,	    &settings_feature,
	&backup_feature,       &database_feature,   &mail_feature,
	&php_cgi_feature,      &wake_feature,	    &lighttpd_feature,
	&nginx_feature,	       &page_cache_feature, &backends_feature,
	&certificates_feature, &https_feature,	    &ssh_feature,
	&operator_feature,     &machine_feature,    &network_feature,
	&hetzner_feature,      &monitor_feature,    &notify_feature,
	&dashboard_feature,    &syslog_feature,	    &import_feature,
	&vm_feature,	       &kernel_feature,	    NULL,
};
