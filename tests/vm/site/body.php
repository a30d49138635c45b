<?php
echo json_encode([hash_file('md5', 'php://input'), (int)$_SERVER['CONTENT_LENGTH']]);
