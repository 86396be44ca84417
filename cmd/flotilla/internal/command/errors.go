package command

// Usage marks err as a mistake in the command line.
func Usage(err error) error { return &usageError{err} }

// BadConfig marks err as a configuration with which a store or a scheduler cannot start.
func BadConfig(err error) error { return &badConfig{err} }

// NotFound returns the error for an object that does not exist, such as "store 7".
func NotFound(what string) error { return &notFound{what} }

// NotMet returns the error for a precondition of the command that does not hold.
func NotMet(message string) error { return &notMet{message} }

// OutOfTime returns the error for a timeout that has ended both the command and its operation.
func OutOfTime(message string) error { return &outOfTime{message} }

// Advise replaces the advice for err. The exit code stays the same.
func Advise(err error, try string) error { return &advised{err, try} }

// Advice returns what the user can try after err, or "" if there is nothing to suggest.
func Advice(err error) string { return judge(err).try }
