//go:build !unix

package command

// CheckPipe does nothing. On this platform, only a write shows that the reader of a pipe has ended.
func (con *Console) CheckPipe() error { return nil }
