-- An empty step keeps its name, because earlier releases look for it in the record. The routines are in routines/.
@@ 3,2
@@ 78,2
@@ 115,2
@@ 243,2
