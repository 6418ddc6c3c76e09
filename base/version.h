/*
 * version.h - the version of this release.
 *
 * It is not an option of the compiler, because each release would then rebuild every file and miss the compiler cache.
 */
#ifndef CAIRN_BASE_VERSION_H
#define CAIRN_BASE_VERSION_H

#define CAIRN_VERSION "0.9.0"

#endif
