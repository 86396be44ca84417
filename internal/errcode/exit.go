package errcode

// The exit codes of the command. Scripts depend on them.
const (
	ExitOK           = 0
	ExitFailed       = 1
	ExitUsage        = 2
	ExitNotFound     = 3
	ExitPrecondition = 4
	ExitUnreachable  = 5
	ExitTimeout      = 6
	ExitUnknown      = 7
	ExitDenied       = 8
	ExitDoneInPart   = 9
	ExitSignal       = 128 // plus the number of the signal
)

// Exits describes the exit codes, in Markdown.
var Exits = []struct {
	Code    int
	Meaning string
}{
	{ExitOK, "The command succeeded."},
	{ExitFailed, "The command failed, and no other exit code applies."},
	{ExitUsage, "The command line or the configuration is invalid."},
	{ExitNotFound, "The requested object was not found."},
	{ExitPrecondition, "A precondition did not hold, or the cluster holds the other kind of data. " +
		"For `flotilla fsck`: there is damage, or the directory is in use."},
	{ExitUnreachable, "The cluster or an S3 service is unreachable, or cannot serve the request now."},
	{ExitTimeout, "The command timed out, and the outcome is known."},
	{ExitUnknown, "The outcome is unknown: the write may have happened."},
	{ExitDenied, "Permission was denied: the server requires another certificate, or a backup's directory or bucket denies access."},
	{ExitDoneInPart, "The command reached its end, but skipped a part of its input."},
	{ExitSignal, "A signal ended the command: 129 is SIGHUP, 130 is SIGINT, and 143 is SIGTERM."},
}
