/* The cluster as SVG: a row for each role, and a column for each host. Pure. */
#include <arpa/inet.h>
#include <string.h>
#include <sys/param.h>

#include "services/operation/dashboard/markup.h"
#include "services/operation/monitor/problems.h"
#include "services/node/vm/feature.h"

enum { WEB, PHP, DATA, OTHER, ROWS };
enum {
	CARD = 200,
	SLOT = 224,
	CARD_HIGH = 60,
	CHIP_HIGH = 28,
	GAP = 48,
	TOP = 34,
	LABEL_HIGH = 22,
	NAME_LETTERS = 10
};

struct layout {
	const struct picture *picture;
	const char *host[CLUSTER_NODES_MAX]; /* of each column; "": unknown */
	int first_slot[CLUSTER_NODES_MAX + 1];
	size_t columns;
	int x[CLUSTER_NODES_MAX]; /* the middle of each node */
	int y[ROWS], high[ROWS];  /* a row without nodes has no height */
	int left[ROWS], right[ROWS];
	int width, height;
};

static int row_of(const char *role)
{
	return strcmp(role, "web") == 0	   ? WEB
	       : strcmp(role, "php") == 0  ? PHP
	       : strcmp(role, "data") == 0 ? DATA
					   : OTHER;
}

static const char *host_of(const struct cluster *cluster, size_t index)
{
	const char *host = vm_host(cluster, &cluster->node[index]);

	return host ? host : "";
}

/* Nodes that only vote are below the hosts, so that they do not widen the picture. */
static void place_columns(struct layout *l, const struct cluster *cluster)
{
	for (size_t first = 0; first < cluster->node_count; first++) {
		int used[ROWS] = {0}, slots = 0;
		if (l->x[first] || row_of(cluster->node[first].role) == OTHER)
			continue;
		for (size_t i = first; i < cluster->node_count; i++) {
			const int row = row_of(cluster->node[i].role);
			if (row == OTHER ||
			    strcmp(host_of(cluster, i), host_of(cluster, first)) != 0)
				continue;
			l->x[i] = (l->first_slot[l->columns] + used[row]++) * SLOT + SLOT / 2;
			slots = MAX(slots, used[row]);
		}
		l->host[l->columns++] = host_of(cluster, first);
		l->first_slot[l->columns] = l->first_slot[l->columns - 1] + slots;
	}
	int others = 0;
	for (size_t i = 0; i < cluster->node_count; i++)
		others += !l->x[i];
	l->width = MAX(l->first_slot[l->columns], others) * SLOT;
	for (int i = 0, x = (l->width - others * SLOT - SLOT) / 2; i < (int)cluster->node_count;
	     i++)
		if (!l->x[i])
			l->x[i] = x += SLOT;
}

/* A card has room for all addresses of its role, so nothing else moves when an address does. */
static void place_rows(struct layout *l, const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->node_count; i++) {
		const int row = row_of(cluster->node[i].role);
		l->left[row] = l->high[row] ? MIN(l->left[row], l->x[i]) : l->x[i];
		l->right[row] = MAX(l->right[row], l->x[i]);
		l->high[row] = CARD_HIGH;
	}
	for (size_t i = 0; i < cluster->address_count; i++)
		l->high[row_of(cluster->address[i].role)] += CHIP_HIGH;
	l->height = *l->host[0] || l->columns > 1 ? TOP : 2;
	for (int row = 0; row < ROWS; row++) {
		l->y[row] = l->height += row == OTHER && l->high[row] ? 12 : 0;
		l->height += l->high[row] ? l->high[row] + (row == OTHER ? 2 : GAP) : 0;
	}
}

static void print_text(FILE *to, const char *style, int x, int y, const char *text, int letters)
{
	char cut[128];

	text_format(cut, sizeof(cut), (int)strlen(text) > letters ? "%.*s…" : "%.*s", letters,
		    text);
	fprintf(to, "<text class='%s' x='%d' y='%d'>", style, x, y);
	markup_text(to, "", cut, "</text>");
}

static void print_box(FILE *to, const char *style, int middle, int y, int width, int height)
{
	fprintf(to, "<rect class='%s' x='%d' y='%d' width='%d' height='%d' rx='%d'/>", style,
		middle - width / 2, y, width, height, height > CHIP_HIGH ? 10 : 6);
}

/* Joins the nodes of a row to those of the next, or to each other. */
static void print_link(FILE *to, const struct layout *l, int row, const char *style,
		       const char *label)
{
	const struct cluster *cluster = l->picture->cluster;
	const int next = row < DATA && l->high[row + 1] ? row + 1 : row,
		  y = l->y[row] + l->high[row] + GAP / 2;
	const int left = MIN(l->left[row], l->left[next]),
		  right = MAX(l->right[row], l->right[next]);

	if (!l->high[row] || (row == next && left == right))
		return;
	fprintf(to, "<g class='link %s'><path d='M%d %dH%d'/>", style, left, y, right);
	for (size_t i = 0; i < cluster->node_count; i++) {
		const int own = row_of(cluster->node[i].role);
		if (own == row || own == next)
			fprintf(to, "<path class='%s' d='M%d %dv%d'/>",
				view_is_up(view_member(l->picture->view, cluster->node[i].name))
					? ""
					: "cut",
				l->x[i], y, own == row ? -GAP / 2 : GAP / 2);
	}
	print_box(to, "", (left + right) / 2, y - LABEL_HIGH / 2, row == DATA ? 180 : 72,
		  LABEL_HIGH);
	print_text(to, "middle", (left + right) / 2, y + 4, label, 40);
	fputs("</g>", to);
}

static const char *state_of(const struct control_member *member, const char **style)
{
	*style = view_is_up(member) ? "warn" : "bad";
	if (!view_is_up(member))
		return member && member->view.said.state == MEMBER_LEFT ? "✕ off" : "✕ down";
	if (member_drains(&member->view.said) != DRAIN_OFF)
		return "▲ drained";
	if (!member->view.said.ready)
		return "▲ not ready";
	if (member->alarm[0])
		return "▲ alarm";
	*style = "good";
	return "✓ ready";
}

static void print_node(FILE *to, const struct layout *l, size_t index)
{
	const struct cluster *cluster = l->picture->cluster;
	const struct cluster_node *node = &cluster->node[index];
	const struct control_member *member = view_member(l->picture->view, node->name);
	const int row = row_of(node->role), x = l->x[index], left = x - CARD / 2 + 14,
		  right = x + CARD / 2 - 14;
	const char *style = NULL, *state = state_of(member, &style);
	int y = l->y[row];

	fprintf(to, "<g id='node-%s' class='node %s'><title>%s</title>", node->name, style,
		node->name);
	print_box(to, "box", x, y, CARD, l->high[row]);
	print_text(to, "name", left, y + 26, node->name, NAME_LETTERS);
	print_text(to, "state end", right, y + 25, state, 20);
	print_text(to, "", left, y + 45,
		   inet_ntoa(node->endpoint.s_addr ? node->endpoint : node->address.address), 15);
	print_text(to, "end", right, y + 45, node->voter ? "voter" : "", 8);
	y += CARD_HIGH - 4;
	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *address = &cluster->address[i];
		const struct control_lease *lease = view_lease(l->picture->view, address->name);
		const bool holds = lease && strcmp(lease->holder, node->name) == 0;
		if (strcmp(address->role, node->role) != 0)
			continue;
		fprintf(to, "<g class='%s'>", holds ? "held" : "free");
		print_box(to, "", x, y, CARD - 16, CHIP_HIGH - 4);
		print_text(to, "address", left + 2, y + 16, address->name, 8);
		print_text(to, "end", right - 2, y + 16,
			   holds			       ? inet_ntoa(address->address.address)
			   : member && member->view.said.ready ? "standby"
							       : "",
			   15);
		fputs("</g>", to);
		y += CHIP_HIGH;
	}
	fputs("</g>", to);
}

void diagram_print(FILE *to, const struct picture *picture)
{
	const bool replicated = problems_replicated(picture->view, picture->report);
	struct layout l = {.picture = picture, .host = {""}};

	place_columns(&l, picture->cluster);
	place_rows(&l, picture->cluster);
	fprintf(to,
		"<svg xmlns='http://www.w3.org/2000/svg' class='diagram' viewBox='0 0 %d %d' "
		"width='%d'><title>The nodes of %s</title><style>",
		l.width, l.height, l.width, picture->cluster->name);
	markup_file(to, "diagram.css.in");
	fputs("</style>", to);
	for (size_t i = 0; i < l.columns; i++) {
		const int slots = l.first_slot[i + 1] - l.first_slot[i],
			  middle = l.first_slot[i] * SLOT + slots * SLOT / 2;
		if (!*l.host[i])
			continue;
		print_box(to, "host", middle, 0, slots * SLOT - 8, l.y[DATA] + l.high[DATA] + GAP);
		print_text(to, "middle", middle, 21, l.host[i], 28);
	}
	print_link(to, &l, WEB, "", "FastCGI");
	print_link(to, &l, PHP, "", "NFS");
	print_link(to, &l, DATA, replicated ? "good" : "warn",
		   replicated ? "✓ both disks up to date" : "▲ disks not in sync");
	for (size_t i = 0; i < picture->cluster->node_count; i++)
		print_node(to, &l, i);
	fputs("</svg>", to);
}
