// SPDX-License-Identifier: BSD-2-Clause

// Package judge decides a task's health. Step takes a state, an event, the facts and the time, and returns the next
// state, orders for the scheduler, and actions for the task's node. It does no I/O, and reads no clock.
// No rule reads the name of an image, a program or a user.
//
// A result is classified once, as a finding.Finding. The last column of this table says where a rule comes from:
// spec is the specification, and a row with another word applies only if a label, a profile or the policy asks for it.
// After each regular result, the step also asks to Wait for the next probe.
//
//	state      event                                 next state  actions         rule
//	any        Due                                   the same    Try             spec
//	any        Pause or End                          the same    Abandon         step.go
//	starting   a pass                                healthy     Admit           spec
//	starting   an earlier pass than in Docker        starting                    dockertimes.go
//	starting   the same, and the task listens        healthy     Admit           dockertimes.go
//	starting   a look finds a listener               starting    Try (Early)     early.go
//	starting   a failure of that probe               starting                    early.go
//	starting   a failure in the start period         starting                    spec
//	starting   Retries failures in a row             condemned   Replace         spec
//	starting   a failure that Docker would allow     starting                    dockertimes.go
//	starting   a failure before the start limit      starting                    start.go
//	starting   Due at that limit                     condemned   Replace         start.go
//	starting   errors that no slow start explains    condemned   Replace         recovery.go
//	starting   the same client error in a gate       condemned   Replace         gate.go
//	starting   the image's probe never passes        waived      Admit           waiver.go
//	waived     a failure, once another task passed   withdrawn   Withdraw        waiver.go
//	healthy    fewer than Retries failures           healthy     Prove           spec
//	healthy    Retries failures in a row             condemned   Replace         spec
//	healthy    the same, if a replacement must wait  withdrawn   Withdraw        running.go
//	healthy    the same, with the action none        healthy     Admit           running.go
//	healthy    a timeout                             healthy     Try (Late)      overload.go
//	healthy    a failure while it passes late        healthy     Report          overload.go
//	healthy    two failed checks in a row            healthy     Eject           checks.go
//	healthy    a result that a rollout waits for     healthy     Prove           proof.go
//	healthy    trouble during its rollout            healthy     Attest          clients.go
//	healthy    a look finds a port open or closed    healthy     Attest          sockets.go
//	healthy    the image's health label fails        healthy     Advise          label.go
//	withdrawn  ReturnAfter passes in a row           healthy     Admit           running.go
//	withdrawn  ReplaceAfter failures in a row        condemned   Replace         running.go
//	withdrawn  errors, or its server is gone         condemned   Replace         recovery.go
//	withdrawn  it uses neither CPU nor disk          condemned   Replace         effort.go
//	condemned  it begins to use them                 withdrawn   Withdraw        recovery.go
//	condemned  a pass, unless it failed a gate       healthy     Admit           spec
//	condemned  a failure that is excused             withdrawn   Withdraw        running.go
//	condemned  its doubt is about to end             condemned   Try (LastCall)  overload.go
//	condemned  its doubt ends                        condemned   Report          overload.go
//
// The table is that of a task with one probe. verdict.go combines two: the task gets Hold until both have passed,
// and Admit only while both admit it.
//
// A condemned task has a ReplaceReason. Its node stops it once Standing.Spared and the leader allow that.
//
// For example, take a task whose load is weighed, and a probe every 5 s with a timeout of 3 s and 2 retries. It passes at
// 5 s: Admit. Then a spike of requests fills its queue. The probe of 10 s times out at 13 s, so a late probe begins.
// The next one times out at 21 s: Replace, but the task is spared, because it may only be busy. At 25 s the late probe
// passes, which shows that it is. So the timeout at 29 s starts another one, and counts as a pass: Admit.
//
// The specification's rules are in spec.go. judgeStart has those for a task that has never passed, in their order, and
// judgeRunning those for the others.
package judge
