<?php

// Pushes, pops and deletes jobs, and prints how many a second: `php jobs-per-second.php port db jobs`.

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Support\Facades\Queue;

[, $port, $db, $count] = $argv;
$app = require __DIR__.'/bootstrap/app.php';
$app->make(Kernel::class)->bootstrap();
$node = ['host' => '127.0.0.1', 'port' => $port, 'database' => $db, 'password' => getenv('PASSWORD')];
config(['database.redis.default' => $node]);

$start = microtime(true);
for ($i = 0; $i < $count; $i++) {
    Add::dispatch('measured', $i, 1);
}
for ($i = 0; $i < $count; $i++) {
    Queue::pop()->delete();
}
echo $count / (microtime(true) - $start), "\n";
