package transport

import "github.com/prometheus/client_golang/prometheus"

type senderMetrics struct {
	messages, frames, bytes, dropped, connects prometheus.Counter
}

func newSenderMetrics(r prometheus.Registerer) *senderMetrics {
	m := &senderMetrics{
		messages: counter("flotilla_transport_sent_messages_total", "Raft messages sent to other stores."),
		frames:   counter("flotilla_transport_sent_frames_total", "Batches of Raft messages sent to other stores."),
		bytes:    counter("flotilla_transport_sent_bytes_total", "Bytes of Raft messages sent to other stores."),
		dropped:  counter("flotilla_transport_send_dropped_total", "Raft messages dropped before they were sent."),
		connects: counter("flotilla_transport_connects_total", "Streams to other stores that were opened."),
	}
	register(r, m.messages, m.frames, m.bytes, m.dropped, m.connects)
	return m
}

type receiverMetrics struct {
	received, dropped, refused prometheus.Counter
}

func newReceiverMetrics(r prometheus.Registerer) *receiverMetrics {
	m := &receiverMetrics{
		received: counter("flotilla_transport_received_messages_total", "Raft messages received from other stores."),
		dropped:  counter("flotilla_transport_receive_dropped_total", "Raft messages that were received and dropped."),
		refused:  counter("flotilla_transport_refused_streams_total", "Streams from other stores that were rejected."),
	}
	register(r, m.received, m.dropped, m.refused)
	return m
}

func counter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func register(r prometheus.Registerer, cs ...prometheus.Collector) {
	if r != nil {
		r.MustRegister(cs...)
	}
}
