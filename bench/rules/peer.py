"""Runs a program in CLIPS on the facts of standard input, one a line.

Prints how often it reacts, how often it concludes, the seconds of CPU time that this takes, and the bytes of its memory
without the program.
"""

import sys
import time
from pathlib import Path

import clips


def main(program: str) -> None:
    environment = clips.Environment()
    # The newest facts first, as in dhlrs.
    environment.eval("(set-strategy lex)")
    environment.load(str(Path(__file__).parent / program))
    facts = sys.stdin.read().splitlines()
    empty = environment.eval("(mem-used)")
    begun = time.process_time()
    for fact in facts:
        environment.assert_string(fact)
    reactions = environment.run()
    took = time.process_time() - begun
    conclusions = sum(own.value for own in environment.globals() if own.name == "conclusions")
    print(reactions - conclusions, conclusions, took, environment.eval("(mem-used)") - empty)


main(sys.argv[1])
