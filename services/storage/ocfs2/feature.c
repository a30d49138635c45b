#include "services/storage/ocfs2/feature.h"

static const struct worker workers[] = {
	{"ocfs2", ocfs2_worker},
	{"ocfs2-space", ocfs2_space_worker},
	{0},
};

const struct feature ocfs2_feature = {
	.workers = workers,
};
