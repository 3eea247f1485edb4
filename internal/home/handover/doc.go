// Package handover is the pure state machine that hands a group over between Kafka's coordinator and the daemon (ADR 37).
//
// Only a [home.Record] with a phase is replicated. Within a phase a [Machine] is in one named step. Its driver calls [Machine.Next] with
// the result of the last action, and performs the action that it gets.
//
// # An example
//
// A deploy has given all pods of a group the daemon's address. In the phase KAFKA, kafkaWatch describes the group, kafkaQuery finds all its
// members at the gateways, and kafkaInspect finds no obstacle. So kafkaSecure stores the phase TAKING-OVER, in which the gateways make the
// members revoke. takeoverRevoke waits for that, takeoverJoin replaces them at Kafka by the guard member, and takeoverClose, takeoverCopy,
// takeoverPin and takeoverWrite make the offsets of both sides equal. The phase GUARDED then lets the members join the daemon.
//
// A rollback starts a pod at Kafka, where the guard member keeps it waiting. merge gives each partition one offset again, and stores the
// phase RETURNING. returnRevoke waits for the members, and returnClose, returnPin and returnWrite give Kafka the final offsets. In the
// phase KAFKA, kafkaLeave removes the guard member, and the pod gets its partitions.
//
// # Invariants
//
//   - Offsets are copied only while neither side has an owner, and the home changes only afterwards. Until then the old home has every
//     commit, so a hand-over can be given up at any step.
//   - A takeover begins only after a Probe has proved that the daemon could give the group back.
//   - Each phase begins at its first step: kafkaWatch, takeoverDescribe, guard, returnUnpark, or idle for NONE and UNGUARDED. So does a
//     new leader, which is why every action may be repeated. open comes first if the daemon's group may be closed and no member revokes.
//   - A step has one function and one action, and sees the result of that action only. Facts that outlast a step, such as the last
//     description of Kafka's group, are fields of the machine.
//
// # The steps
//
// A step ends in one of three ways. It goes on to a step of its last column. Or it stores a phase of that column, written in capitals. Or
// it pauses, after which the machine goes on at its restart; that also follows a record that could not be stored.
//
// The steps with the same restart are a procedure. In GUARDED, NONE and UNGUARDED the view decides at each call which procedure is due, and
// any other is interrupted in favour of guard or idle.
//
//	step              action        restart           goes on to
//	open              Open          open              kafkaWatch guard idle
//	kafkaWatch        Describe      kafkaWatch        kafkaLeave kafkaFindPins kafkaEndPins kafkaProbeEmpty kafkaQuery NONE
//	kafkaLeave        Leave         kafkaWatch
//	kafkaFindPins     FindPins      kafkaWatch        kafkaWatch
//	kafkaEndPins      EndPins       kafkaWatch        kafkaWatch
//	kafkaProbeEmpty   Probe         kafkaWatch        TAKING-OVER
//	kafkaQuery        QueryMembers  kafkaWatch        kafkaSlowFirst kafkaInspect
//	kafkaSlowFirst    QueryMembers  kafkaWatch        kafkaInspect
//	kafkaInspect      Inspect       kafkaWatch        kafkaProbe
//	kafkaProbe        Probe         kafkaWatch        kafkaSecure
//	kafkaSecure       Secure        kafkaWatch        TAKING-OVER
//	takeoverDescribe  Describe      takeoverDescribe  takeoverRevoke takeoverClose takeoverAbandon
//	takeoverRevoke    QueryMembers  takeoverDescribe  takeoverJoin takeoverAbandon
//	takeoverJoin      Join          takeoverDescribe  takeoverClose takeoverAbandon
//	takeoverClose     Close         takeoverClose     takeoverCopy takeoverAbandon
//	takeoverCopy      Copy          takeoverClose     takeoverPin takeoverWrite takeoverAbandon
//	takeoverPin       Pin           takeoverClose     takeoverWrite takeoverAbandon
//	takeoverWrite     Write         takeoverClose     takeoverAbandon KAFKA GUARDED UNGUARDED
//	takeoverAbandon   PinAtKafka    takeoverAbandon   KAFKA
//	guard             -             guard             rewind guardOverwrite guardReplace guardFind emptyWrite holdOff merge UNGUARDED
//	guardOverwrite    Overwrite     guardOverwrite
//	guardReplace      Join          guardReplace
//	guardFind         Describe      guardFind         guardResume lostDescribe lostWrite UNGUARDED
//	guardResume       Resume        guardFind         guardFind UNGUARDED
//	lostDescribe      Describe      guardFind         lostWrite RETURNING UNGUARDED
//	lostWrite         Write         guardFind         RETURNING UNGUARDED
//	emptyWrite        Write         emptyWrite        emptyLeave RETURNING
//	emptyLeave        Leave         emptyWrite
//	holdOff           Describe      holdOff           holdOffJoin
//	holdOffJoin       Join          holdOff
//	merge             Merge         merge             mergeDescribe mergeSlowFirst RETURNING
//	mergeDescribe     Describe      merge             mergeAbort mergeSlowFirst
//	mergeAbort        Abort         merge
//	mergeSlowFirst    QueryMembers  merge             RETURNING
//	returnUnpark      Unpark        returnUnpark      returnListen returnDescribe returnRevoke
//	returnListen      Resume        returnUnpark      returnRevoke
//	returnDescribe    Describe      returnUnpark      returnRevoke
//	returnRevoke      QueryMembers  returnUnpark      returnCallOff returnClose
//	returnCallOff     Pin           returnUnpark      GUARDED
//	returnClose       Close         returnClose       returnSuccessors returnPin returnResume returnWrite returnOverwrite GUARDED
//	returnSuccessors  Describe      returnClose       returnAbort
//	returnAbort       Abort         returnClose
//	returnPin         Pin           returnClose       returnResume returnWrite returnOverwrite
//	returnResume      Resume        returnClose       returnClose returnLeave GUARDED
//	returnWrite       Write         returnClose       returnLeave KAFKA GUARDED
//	returnOverwrite   Overwrite     returnClose       returnLeave KAFKA GUARDED
//	returnLeave       Leave         returnClose       GUARDED UNGUARDED
//	idle              -             idle              rewind idleLeave seek NONE GUARDED UNGUARDED
//	idleLeave         Leave         idleLeave
//	seek              -             seek              seekDescribe seekResume seekJoin
//	seekDescribe      Describe      seek              seekResume RETURNING
//	seekResume        Resume        seek              seek
//	seekJoin          Join          seek              seekDescribe
//	rewind            -             rewind            RETURNING
//
// # Deadlines and failures
//
// A step that fails pauses, and its procedure is tried again. These also have a deadline:
//
//   - The steps of a takeover go to takeoverAbandon after takeoverPatience, or at once if Kafka refuses. That step stores KAFKA, after
//     requestTimeout at the latest.
//   - A revocation that slow members hold up is called off, by takeoverAbandon or returnCallOff. kafkaSlowFirst or mergeSlowFirst then
//     waits for them, for maxPatience at most. revocation.go has this procedure.
//   - merge stores RETURNING after mergeTime, unless the lanes are uneven.
//   - The steps of a return before returnClose are interrupted by it after maxPatience, or after urgentPatience if Kafka's members may
//     have partitions. returnPin goes on after returnPatience. The later steps then store GUARDED, unless Kafka has other members.
//   - lostWrite stores UNGUARDED after requestTimeout.
//
// # Adding a step
//
// Give it a constant and a row in step.go, and a method of its name. The tests refuse a transition that the row lacks, and
// "go test -run Introduction -update" rewrites the table above. Then give the simulation a random step that leads to it, as in
// sim_situations_test.go: TestRandomRollouts fails unless it takes every transition.
package handover
