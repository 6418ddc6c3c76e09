unit_test(machine SOURCES test_machine.c USES base)
unit_test(num SOURCES test_num.c USES base)
