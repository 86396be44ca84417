package backendtest

import (
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func (s *suite) floors() {
	s.write(put(engine.Raw, "c", "1"))
	before := s.view(backend.Read{})
	w := &backend.Write{Floor: 70}
	w.Batch.Delete(engine.Raw, []byte("c"))
	s.write(w)
	s.write(&backend.Write{Floor: 60})
	after := s.view(backend.Read{})
	require.Zero(s, before.Floor())
	require.EqualValues(s, 70, after.Floor())
	require.Equal(s, "absent", s.get(after, "c"))

	s.write(&backend.Write{Floor: 80})
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, &backend.Write{Floor: 90, Term: after.Term() + 1}), new(*region.StaleCommand))
	ranged := &backend.Write{Floor: 90, Ranges: []engine.Range{{CF: engine.Raw, From: []byte("c")}}}
	require.ErrorContains(s, s.Backend.Write(s.ctx, ref, ranged), "no floor")
	s.Elect()
	require.EqualValues(s, 80, s.view(backend.Read{}).Floor())
}

func (s *suite) resetTimes() {
	s.write(put(engine.Raw, "c", "1"))
	type withResetTime interface{ ResetTime() uint64 }
	before, ok := s.view(backend.Read{}).(withResetTime)
	if !ok {
		return // the method is optional
	}
	ranges := []engine.Range{{CF: engine.Raw, From: []byte("c")}}
	s.write(&backend.Write{ResetTime: 70, Ranges: ranges})
	s.write(&backend.Write{ResetTime: 60, Ranges: ranges})
	require.EqualValues(s, 70, s.view(backend.Read{}).(withResetTime).ResetTime())
	withBatch := put(engine.Raw, "d", "2")
	withBatch.ResetTime = 80
	s.write(withBatch)
	s.Elect()
	after := s.view(backend.Read{})
	require.Zero(s, before.ResetTime())
	require.EqualValues(s, 80, after.(withResetTime).ResetTime())
	require.Zero(s, after.Floor())
	require.Equal(s, "2", s.get(after, "d"))
	require.Equal(s, "absent", s.get(after, "c"))
}

func (s *suite) unchanged() {
	ifOld := func(w *backend.Write, keys ...string) *backend.Write {
		for _, key := range keys {
			w.Unchanged = append(w.Unchanged, engine.Op{CF: engine.Raw, Key: []byte(key), Value: []byte("old")})
		}
		return w
	}
	for key, value := range map[string]string{"c": "old1", "d": "new", "e": "ol", "f": "old"} {
		s.write(put(engine.Raw, key, value))
	}
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, ifOld(&backend.Write{}, "d", "z")), new(*region.KeyNotInRegion))
	s.write(ifOld(&backend.Write{}, "c", "d", "e", "g"))
	s.write(ifOld(put(engine.Raw, "f", "old again"), "f"))
	view := s.view(backend.Read{})
	for key, want := range map[string]string{"c": "absent", "d": "new", "e": "ol", "f": "old again", "g": "absent"} {
		require.Equal(s, want, s.get(view, key), key)
	}
}
