<?php
// The page of the sites that `demo --sites N` adds.
header('Content-Type: text/plain');
echo basename(__DIR__), ' on ', gethostname(), "\n";
