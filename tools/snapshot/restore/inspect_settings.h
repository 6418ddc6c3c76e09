/*
 * inspect_settings.h - which settings of a running Redis or Valkey Cairn would refuse, or accept without effect.
 */
#ifndef CAIRN_TOOLS_SNAPSHOT_RESTORE_INSPECT_SETTINGS_H
#define CAIRN_TOOLS_SNAPSHOT_RESTORE_INSPECT_SETTINGS_H

#include "base/net/answer.h"
#include "tools/snapshot/restore/findings.h"

/* settings: the reply to CONFIG GET *. program: as in struct helper_options. dir: a private directory for two temporary files. */
enum err inspect_settings(const struct answer *settings, const char *program, const char *dir, struct findings *f) WARN_UNUSED;

#endif
