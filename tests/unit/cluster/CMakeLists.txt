foreach(name codec nodes_conf join epochs update arrival failure failover turns pace ballot claim inherit commands)
    unit_test(cluster_${name} SOURCES test_${name}.c scene.c lab.c USES cluster)
endforeach()
add_test(NAME cluster_is_pure COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/pure.sh $<TARGET_FILE:cairn_cluster>)
