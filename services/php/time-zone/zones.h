/* The names of the tz database. They are compiled in, so that every machine judges a file alike. */
#ifndef SUPERVISOR_SERVICES_TIME_ZONE_ZONES_H
#define SUPERVISOR_SERVICES_TIME_ZONE_ZONES_H

#define ZONE_BYTES 40

enum zone_match { ZONE_NONE, ZONE_OF_PLACE, ZONE_EXACT };

/* Ignores case. `name` gets the zone, or else one for the same place: Europe/Berlin for Berlin. */
enum zone_match zone_find(const char *text, char name[ZONE_BYTES]);

#endif
