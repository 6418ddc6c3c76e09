# The tests' own code compiles in a third of the time at -Og. The product's libraries keep their optimization.
if(CAIRN_OPTIMIZE MATCHES -O2)
    add_compile_options(-Og)
endif()
foreach(room base engine persistence cluster server tools)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${room}/CMakeLists.txt)
        add_subdirectory(${room})
    endif()
endforeach()
