<?php
/* Which of the addresses in ?to= (separated by commas, @ for an abstract socket's NUL) a page can connect to. */
$reached = [];
foreach (explode(',', $_GET['to']) as $address)
	if (@stream_socket_client(str_replace('://@', "://\0", $address), $code, $text, 2))
		$reached[] = $address;
echo json_encode($reached), "\n";
