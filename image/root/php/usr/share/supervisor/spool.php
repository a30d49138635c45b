<?php
// Stores a part of a chunked request body in .uploads of the site, or removes the body (services/spool). No client can request this file.
$folder = $_SERVER['DOCUMENT_ROOT'] . '/.uploads';
$path = $folder . '/' . basename($_GET['name']);
if (!isset($_GET['at'])) {
	@unlink($path);
	// What a web node left behind when it died.
	foreach (glob("$folder/*") as $old) {
		if (@filemtime($old) < time() - 86400) {
			@unlink($old);
		}
	}
	return;
}
// The web node reads it back.
umask(022);
is_dir($folder) || @mkdir($folder);
$part = file_get_contents('php://input');
$file = @fopen($path, 'c');
if (!$file || strlen($part) !== (int)$_SERVER['CONTENT_LENGTH'] || fseek($file, (int)$_GET['at']) !== 0 ||
	@fwrite($file, $part) !== strlen($part)) {
	http_response_code(507);
}
