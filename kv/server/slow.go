package server

import "github.com/flotillakv/flotilla/internal/phase"

// A trace ends before its responses are queued, so a client that has a response finds its request
// among the slow ones.

// endTrace records a request that was served by itself, if it was slow.
func (c *command[Q, A]) endTrace(t *phase.Trace, s *Server, req Q, err error) {
	if slow := s.slow.End(t); slow != nil {
		slow.Add(c.method, req.GetContext().GetRegionId(), kindOf(err))
	}
}

// endSingles records each command of a group of gets or writes, if the group was slow.
func (s *Server) endSingles(t *phase.Trace, group *singles, failure func(i int) error) {
	if slow := s.slow.End(t); slow != nil {
		for i, c := range group.commands {
			slow.Add(c.kind.method(), group.call.ref.Region, kindOf(failure(i)))
		}
	}
}

// traceRefused records the commands of a rejected frame, if it has waited long for that.
func (st *stream) traceRefused(f *frame, in *admitted) {
	trace := &phase.Trace{Context: st.ctx}
	trace.Begin(&in.Arrival)
	slow := st.server.slow.End(trace)
	if slow == nil {
		return
	}
	failure := kindOf(in.Refused)
	for i := range f.commands {
		if c := &f.commands[i]; c.kind != notSingle {
			slow.Add(c.kind.method(), c.context.GetRegionId(), failure)
		} else if known := commandOf(c.other); known != nil {
			method, _ := known.policy()
			slow.Add(method, known.region(c.other), failure)
		}
	}
}

func (k singleKind) method() string {
	return [...]string{singleGet: rawGet.method, singlePut: rawPut.method, singleDelete: rawDelete.method, singleTxnGet: kvGet.method}[k]
}

// kindOf returns the kind of an error as the metrics name it, or "" for nil.
func kindOf(err error) (kind string) {
	if err != nil {
		_, kind = translate(err)
	}
	return kind
}
