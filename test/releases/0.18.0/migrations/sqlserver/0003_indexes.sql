-- Enterprise and Developer build these while writers carry on. On other editions writers wait: see docs/engines.md.
@@ 2,88