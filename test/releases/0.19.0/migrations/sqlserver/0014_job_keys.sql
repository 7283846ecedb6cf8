-- An empty step keeps its name, because earlier releases look for it in the record. The routines are in routines/.
@@ 3,2
@@ 180,2
