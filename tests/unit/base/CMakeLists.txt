unit_test(machine SOURCES test_machine.c USES base)
unit_test(num SOURCES test_num.c USES base)
unit_test(timestamp SOURCES test_timestamp.c USES base)
unit_test(siphash SOURCES test_siphash.c USES base)
