package keybrowser

// Occupy makes the browser as busy as it may be.
func (b *Browser) Occupy() { b.requests.Store(maxRequests) }
