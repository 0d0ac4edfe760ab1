# A tour of about a minute, as a video: double charges and their ticket, 400 stuck payments in one plan, and a drill.
# The refund sheet and the report are written to the current directory. `.ci/film` plays it.
Output tour.mp4
Require unstuck

Set Shell bash
Set FontFamily "DejaVu Sans Mono"
Set FontSize 16
Set Width 1140
Set Height 660
Set Padding 16
Set CursorBlink false
Set Framerate 10
# The console treats more than eight keys in 150 ms as a paste, and ignores them.
Set TypingSpeed 45ms
Set WaitTimeout 120s

Env UNSTUCK_OPERATOR "kim"
Env LANG "C.UTF-8"

# Double charges. The console never refunds, but it writes the sheet for whoever does.
Hide
Type "unstuck demo key-per-attempt"
Enter
Wait+Screen /Enter +list the refunds of \d+ double charges/
Wait+Screen /!! [4-9] record/
Show
Sleep 4s
Enter
Wait+Screen /Press e to write the refund sheet/
Sleep 5s
Screenshot docs/pictures/refunds.png
Sleep 500ms
Escape
Sleep 1s

# Support looks one of these orders up.
Type "7"
Sleep 1s
Type "/ord_88213"
Enter
Wait+Screen /REPLY in/
Sleep 5s
Screenshot docs/pictures/ticket.png
Sleep 500ms

# A whole incident. One plan, one reason and one phrase finish all of its payments.
Hide
Ctrl+C
Sleep 500ms
Ctrl+C
Wait
Type "unstuck demo flash-sale"
Enter
Wait+Screen@300s /F +resume 400:/
Show
Sleep 5s
Type "F"
Wait+Screen /360 +mark as paid/
Sleep 5s
Screenshot docs/pictures/group.png
Sleep 500ms
Enter
Wait+Screen /Reason \(what you saw/
Sleep 700ms
Type "pod died during the sale"
Tab
Type "INC-2"
Enter
Wait+Screen /more to type/
Sleep 1s
Type "demo 400 EUR 53529.00"
Wait+Screen /matches: Enter/
Sleep 1s
Enter
Sleep 3s
Hide
Wait+Screen@600s /400 +done/
Show
Sleep 3s
Enter
Wait+Screen /e +write the incident report/
Sleep 3s

# The report reads every payment back, and asks the provider once more.
Type "e"
Wait+Screen /Status +Closed\./
Sleep 6s
Type "e"
Wait+Screen /i Closed\./
Sleep 4s

# In a drill, a coach names the next step.
Hide
Ctrl+C
Sleep 500ms
Ctrl+C
Wait
Type "unstuck demo --drill oom-kill"
Enter
Wait+Screen /Press F to resume 5/
Show
Sleep 4s
Screenshot docs/pictures/drill.png
Sleep 500ms

Hide
Ctrl+C
Sleep 500ms
Ctrl+C
Wait
