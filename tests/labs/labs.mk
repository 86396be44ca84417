# The targets that grade and give hints. The product's Makefile and a student's include this file, and set
# LABS_ROOT to the directory that holds grade/.

# option returns a flag if the user has set its variable. The shell reads the value from the
# environment, so it may hold spaces and quotes.
option = $(if $(filter command environment,$(origin $(2))),-$(1)="$$$(2)")

GRADE = bin/grade $(GRADE_FLAGS) $(call option,results,RESULTS) $(call option,submission,SUBMISSION) \
	$(call option,seed,SEED) $(call option,first,FIRST) $(call option,runs,RUNS) \
	$(call option,parallel,PARALLEL) $(call option,verbose,VERBOSE) $(call option,strict,STRICT) \
	$(call option,timeline,TIMELINE) $(if $(SOLVED),-solved="$$SOLVED")

# A student's Makefile sets SOLVED too, which option would not see. An empty value is not exported,
# because it would override that setting in a nested make.
ifdef SOLVED
export SOLVED
endif

.PHONY: grader
grader:
	@test -e bin/grade || echo "building the grader and the product: a few minutes, once"
	@$(GO) build -ldflags '-s -w' -o bin/grade $(LABS_ROOT)/grade

.PHONY: grade
grade: grader ## every step of the course; make lab2, lab2b, lab2b.3 and project2-full grade less (SEED=7 VERBOSE=1, TIMELINE=1, RUNS=200)
	@$(GRADE)

.PHONY: hint
hint: ## a hint for a step of the course (STEP=2a.1; LEVEL=2 for the next one)
	@$(GO) build -o bin/hint $(LABS_ROOT)/hint
	@bin/hint -dir $(LABS_ROOT)/hints $(call option,step,STEP) $(call option,level,LEVEL)

# All labs on make's command line get one report.
.PHONY: grade-goals
grade-goals: grader
	@$(GRADE) $(filter lab% project%,$(MAKECMDGOALS))

lab%: grade-goals ; @:
project%: grade-goals ; @:

# This file is no lab, although its name matches the pattern.
$(LABS_ROOT)/labs.mk: ;
