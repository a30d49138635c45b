<?php
/*
 * Files of a megabyte, or `size`, each, `from` one number `to` another. ?do=make makes them, ?do=read reads each from one end to the other,
 * ?do=look only looks whether they are there, ?do=list counts the names beside each, ?do=free takes them away.
 */
set_time_limit(0);
$bytes = 0;
for ($i = (int)$_GET['from']; $i < (int)$_GET['to']; $i++) {
	$path = __DIR__ . "/cached-$i";
	if ($_GET['do'] === 'make')
		$bytes += file_put_contents($path, str_repeat(chr(65 + $i % 26), (int)($_GET['size'] ?? 1 << 20)));
	elseif ($_GET['do'] === 'read')
		$bytes += strlen(file_get_contents($path));
	elseif ($_GET['do'] === 'look')
		$bytes += filesize(realpath($path));
	elseif ($_GET['do'] === 'list')
		$bytes += count(scandir(__DIR__));
	else
		unlink($path);
}
echo json_encode(['bytes' => $bytes]), "\n";
