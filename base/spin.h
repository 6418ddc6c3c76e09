/*
 * spin.h - what a thread does in each turn of a loop that waits for another thread without sleeping.
 */
#ifndef CAIRN_BASE_SPIN_H
#define CAIRN_BASE_SPIN_H

/* Lets a few dozen cycles pass. It is not a memory barrier. */
static inline void spin_pause(void)
{
#if defined(__x86_64__) || defined(__i386__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    __asm__ volatile("isb"); /* "yield" takes no time on most cores, so a loop that counts its turns would hardly wait */
#endif
}

#endif
