<?php file_put_contents(__DIR__ . '/large.bin', str_repeat('x', 1 << 24)); echo 'made';
