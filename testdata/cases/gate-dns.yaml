- id: gate-dns-1
  fault: A first pass that comes very early is missed, and the task never enters DNS.
  expect: The current state decides, not the event.
- id: gate-dns-2
  fault: Tasks that start, are unhealthy or shut down get traffic.
  expect: A task serves only while it runs, should run, and has passed its probe.
  tables:
    serving:
      - {tasks: [starting], pool: []}
      - {tasks: [serving, serving], pool: [1, 2]}
      - {tasks: [serving, starting, unhealthy, withdrawn, ended], pool: [1]}
- id: gate-dns-3
  fault: Replicas that need each other to become healthy cannot find each other before.
  expect: satl.dns.not-ready lists starting and unhealthy tasks too, under SERVICE only while none serves.
  tables:
    serving:
      - {tasks: [starting, starting, starting], pool: []}
      - {tasks: [starting, starting, starting], not-ready: true, pool: [], service-name: [1, 2, 3], tasks-name: [1, 2, 3]}
      - {tasks: [serving, starting, unhealthy, withdrawn, ended], not-ready: true, pool: [1], tasks-name: [1, 2, 3]}
- id: gate-dns-4
  fault: Names resolve to tasks that are gone, and later to another service's.
  expect: Answers are correct within a second, live at most 5 s, and an address is not reused before.
