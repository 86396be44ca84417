// Package coordinator drives the scheduler's operators. It patrols the regions with the
// checker, gives the schedulers their turns, accepts users' requests, passes the resulting
// operators to the controller, and sends the controller's commands.
//
//	patrol ─► checker ──┐
//	turns ─► schedulers ┤
//	planner ────────────┤
//	user requests ──────┼─► operator.Controller ─► commands ─► Send
//	region reports ─────┘        ▲
//	                         Tick, every second
//
// It also keeps the settings that administrators change, the verdicts that explain decisions, and the
// queue of regions that wait to be scattered.
//
// A Coordinator belongs to one term. It is safe for concurrent use, and never holds its
// lock during a write or a send. It leaves all decisions to the packages that it calls.
package coordinator
