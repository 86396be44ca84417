//go:build stepped && linux

#include "textflag.h"

TEXT ·install(SB),NOSPLIT,$0-0
	MOVQ	runtime·vdsoClockgettimeSym(SB), AX
	MOVQ	AX, ·realGettime(SB)
	LEAQ	·steppedGettime(SB), AX
	MOVQ	AX, runtime·vdsoClockgettimeSym(SB)
	RET

// steppedGettime takes the place of clock_gettime. DI is the clock, of which 0 is the date, and SI
// points to the result.
TEXT ·steppedGettime(SB),NOSPLIT,$16-0
	MOVQ	DI, 0(SP)
	MOVQ	SI, 8(SP)
	MOVQ	·realGettime(SB), AX
	CALL	AX
	MOVQ	0(SP), DI
	MOVQ	8(SP), SI
	TESTL	DI, DI
	JNE	done
	MOVQ	·stepSeconds(SB), CX
	ADDQ	CX, 0(SI)
done:
	RET
