<?php file_put_contents(__DIR__ . '/ticked.txt', 'ticked');
