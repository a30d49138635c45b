<?php
/* Counts the visits of a session: its own, or the one that ?sid= names. ?hold=S keeps it for so many seconds, and says so in a file.
 * ?look does not count. ?times=N begins with N - 1 visits more, and a look before each. */
if (isset($_GET['sid']))
	session_id($_GET['sid']);
for ($i = 1; $i < ($_GET['times'] ?? 1); $i++) {
	session_start(['read_and_close' => true]);
	session_start();
	$_SESSION['visits']++;
	session_write_close();
}
session_start();
if (!isset($_GET['look']))
	$_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
if (isset($_GET['hold'])) {
	file_put_contents(__DIR__ . '/session-held', session_id());
	sleep((int)$_GET['hold']);
}
echo json_encode(['php' => gethostname(), 'sid' => session_id(), 'visits' => $_SESSION['visits']]), "\n";
