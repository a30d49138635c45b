<?php
/* ?name=NAME&mib=N writes so many MiB into that file, which the NFS client sends in parallel. Without `mib` the file is removed. */
set_time_limit(0);
$path = __DIR__ . '/' . basename($_GET['name']);
if (isset($_GET['mib'])) {
	$file = fopen($path, 'c');
	for ($i = 0; $i < $_GET['mib']; $i++)
		fwrite($file, str_repeat('x', 1 << 20));
	$done = fsync($file) && fclose($file);
} else {
	$done = unlink($path);
}
echo json_encode(['done' => $done]), "\n";
