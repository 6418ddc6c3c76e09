"""syntax.py - parses the syntax lines of server/cmd/syntax.tsv and draws random sentences from them.

A line consists of literals (`NX`), placeholders (`count:integer`), optional parts (`[A | B]`), required choices (`<A | B>`) and
repeated parts (`[member ...]`). This module chooses the shape of a request; arguments.py fills in the placeholders.
"""
from __future__ import annotations

import random
import re
from dataclasses import dataclass
from typing import Callable, Iterator

OPTION_CHANCE = 0.35


@dataclass(frozen=True)
class Token:
    name: str
    is_literal: bool
    is_key: bool


@dataclass(frozen=True)
class Group:
    alternatives: list[list[Token | Group]]
    optional: bool
    repeated: bool


def parse(line: str) -> Group:
    return _parse_group(iter(re.findall(r"[][<>|]|[^][<>|\s]+", line)), optional=False)


def _parse_group(words: Iterator[str], optional: bool) -> Group:
    alternatives: list[list[Token | Group]] = [[]]
    repeated = False
    for word in words:
        if word in ("]", ">"):
            break
        if word == "|":
            alternatives.append([])
        elif word == "...":
            repeated = True
        elif word in ("[", "<"):
            alternatives[-1].append(_parse_group(words, optional=word == "["))
        else:
            name, _, kind = word.partition(":")
            alternatives[-1].append(Token(name, is_literal=not name[0].islower(), is_key="key" in (name, kind)))
    return Group(alternatives, optional, repeated)


def tokens(group: Group) -> Iterator[Token]:
    """Every token that a sentence of the group can contain."""
    for alternative in group.alternatives:
        for part in alternative:
            yield from tokens(part) if isinstance(part, Group) else [part]


def draw(syntax: Group, rng: random.Random, repetitions: Callable[[Group, list[Token]], int]) -> list[Token]:
    """A random sentence. `repetitions` is asked how often a repeated part occurs after the tokens drawn so far."""
    sentence: list[Token] = []

    def expand(group: Group) -> None:
        count = repetitions(group, sentence) if group.repeated else int(not group.optional or rng.random() < OPTION_CHANCE)
        for _ in range(count):
            for part in rng.choice(group.alternatives):
                if isinstance(part, Group):
                    expand(part)
                else:
                    sentence.append(part)

    expand(syntax)
    return sentence
