- id: pool-1
  fault: UDP packets keep flowing to a removed endpoint, because each one renews the connection's tracking entry.
  expect: After a change, packets reach only current endpoints.
  tables:
    cut:
      - {proto: udp, pool: [b], to: a, cut: true}
      - {proto: udp, pool: [b], to: b, cut: false}
      - {proto: udp, pool: [], to: a, cut: true}
      - {proto: udp, pool: [b], to: host, cut: true}
      - {proto: udp, ended: a, to: a, cut: true}
- id: pool-2
  fault: Deleting tracking entries breaks downloads from a task that is being drained.
  expect: Established TCP connections live until the task's process ends; half-open and aborted ones are cut at once.
  tables:
    cut:
      - {proto: tcp, pool: [b], to: a, cut: false}
      - {proto: tcp, pool: [b], to: a, half-open: true, cut: true}
      - {proto: tcp, pool: [b], to: a, aborted: true, cut: true}
      - {proto: tcp, pool: [b], to: host, aborted: true, cut: true}
      - {proto: tcp, pool: [b], to: b, aborted: true, cut: false}
      - {proto: tcp, ended: a, to: a, cut: true}
- id: pool-3
  fault: Changes applied one by one drift away from what should be there.
  expect: Each change replaces the whole set.
- id: pool-4
  fault: A change that fails to apply is lost.
  expect: It is retried until it is confirmed, and a task is not stopped before.
- id: pool-5
  fault: Loading our rules replaces those of the host.
  expect: Only our own anchors or table are read and written.
- id: pool-6
  fault: Published ports stay dead after someone else flushes the packet filter.
  expect: Our rules return within seconds, and no task is restarted.
- id: pool-7
  fault: The host cannot reach its own published ports.
  expect: It can, on its own addresses and on 127.0.0.1.
- id: pool-8
  fault: With few healthy tasks, traffic goes to all of them without a word.
  expect: Failing open is the service's choice, and never includes tasks that start, drain, or were withdrawn by an operator.
  tables:
    serving:
      - {tasks: [serving, unhealthy, unhealthy], pool: [1]}
      - {tasks: [unhealthy, unhealthy, unhealthy], pool: []}
      - {tasks: [serving, unhealthy, unhealthy], fail-open: true, pool: [1]}
      - {tasks: [unhealthy, unhealthy, starting, withdrawn], fail-open: true, pool: [1, 2]}
      - {tasks: [starting, withdrawn, ended], fail-open: true, pool: []}
- id: pool-9
  fault: Connections are cut before the new rules are in place, so that clients return to the old endpoint.
  expect: Rules first; then only the removed endpoint's connections are cut.
  tables:
    cut:
      - {proto: tcp, ended: a, to: b, cut: false}
      - {proto: tcp, pool: [b], port: 22, cut: false}
- id: pool-10
  fault: Listing all of nftables fails on tables of other programs, and takes long.
  expect: Only our own table is listed and written.
