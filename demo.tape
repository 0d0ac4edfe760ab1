# The demo in about two minutes. First, a pod died after the provider had charged the customer, so the record is still processing.
# The operator reads the dashboard, tries to delete the record, opens its purchase and resumes it. Then four customers were charged
# twice, and the refund list says which charges to refund. Last, 400 payments are stuck, one plan finishes them all, and the report
# says "Closed". The refund sheet and the report are written to the current directory.
#
# To play it with VHS, run `vhs demo.tape`. The deep tests play it against the real binary without VHS, and
# `UNSTUCK_FILM=1 cargo test --test deep the_demo_tape` regenerates docs/demo.cast and the screenshots.
Output demo.gif
Require unstuck

Set Shell bash
Set FontSize 18
Set Width 1240
Set Height 800
# Type at human speed. The console treats more than eight keys in 150 ms as a paste and ignores them.
Set TypingSpeed 60ms
# The timeout only catches a hang. On a busy machine, a debug build needs minutes for 400 resumes.
Set WaitTimeout 600s

Env UNSTUCK_OPERATOR "kim"

Type "unstuck demo oom-kill"
Enter
Wait+Screen /1 Overview/
Sleep 1s

# Skip ahead until the dead pod's records count as stuck, and all six lookups have returned.
Hide
Wait+Screen /!! 6 record/
Wait+Screen /1 +no charge found/
Wait+Screen /F +resume 5:/
Show

# Below the four signals, the checklist has one line for each state, with its money and its key. Next names the next step.
Sleep 7s
Screenshot docs/overview.png

# The stuck records, oldest first.
Type "2"
Wait+Screen /\[2 Stuck/
Sleep 3s
Screenshot docs/stuck.png

# Deleting is not possible, because the retry would then charge again.
Delete
Wait+Screen /Deleting is not possible here/
Sleep 5s
Screenshot docs/no-delete.png
Escape
Wait+Screen /\[2 Stuck/
Sleep 1s

# The page of the purchase asks the provider when it opens. This is a GET and charges nothing.
Enter
Wait+Screen /due EUR 75.95 +recorded nothing +net captured EUR 75.95/
Wait+Screen /Next +resume/
Sleep 7s
Screenshot docs/record.png

# Resume it: the plan, the reason and ticket, the confirmation phrase, and the verified result.
Type "a"
Wait+Screen /Actions for/
Sleep 2s
Type "r"
Wait+Screen /NO new charge/
Sleep 6s
Screenshot docs/plan.png
Enter
Wait+Screen /Reason \(what you saw/
Sleep 500ms
Type "pod died after the charge"
Tab
Type "INC-1"
Sleep 1s
Enter
Wait+Screen /more to type/
Sleep 2s
# The demo is seeded, so the phrase is known: environment, scope, end of the key, amount.
Type "demo shop-eu 6KWSAW EUR 75.95"
Wait+Screen /matches: Enter/
Sleep 2s
Enter
Wait+Screen /ok DONE/
Wait+Screen /Verified: .*SUCCEEDED/
Sleep 4s
Screenshot docs/done.png
Enter

# One stuck record fewer, and less money at risk.
Type "1"
Wait+Screen /(?s)!! 5 record.*Done +1 marked/
Sleep 4s

Type "q"
Wait

# Double charges. The console never refunds, but it writes the sheet for whoever does.
Type "unstuck demo key-per-attempt"
Enter
Wait+Screen /1 Overview/
Hide
Wait+Screen /Enter +list the refunds of \d+ double charges/
Wait+Screen /!! [4-9] record/
Show
Sleep 4s
Enter
Wait+Screen /Press e to write the refund sheet/
Sleep 6s
Screenshot docs/refunds.png
Type "e"
Wait+Screen /Press r to make these refunds/
Sleep 3s
Type "r"
Wait+Screen /provider has refunded/
Sleep 2s

Type "q"
Wait

# A whole incident. The first screen asks the provider by itself.
Type "unstuck demo flash-sale"
Enter
Wait+Screen /1 Overview/
Hide
Wait+Screen /!! 400 record/
Wait+Screen /F +resume 400:/
Show
Sleep 6s

# One plan, one reason and one phrase for all of them.
Type "F"
Wait+Screen /360 +mark as paid/
Sleep 6s
Screenshot docs/group.png
Enter
Wait+Screen /Reason \(what you saw/
Sleep 500ms
Type "pod died during the sale"
Tab
Type "INC-2"
Sleep 1s
Enter
Wait+Screen /more to type/
Sleep 2s
Type "demo 400 EUR 53529.00"
Wait+Screen /matches: Enter/
Sleep 1s
Enter
Wait+Screen /400 +done/
Sleep 4s
Enter
Wait+Screen /ok 0 records/
Wait+Screen /e +write the incident report/
Sleep 3s

# The report reads every payment back, and asks the provider once more.
Type "e"
Wait+Screen /i Closed\./
Sleep 5s
Screenshot docs/closed.png

Type "q"
Wait
