using BenchmarkDotNet.Running;
using Grid.Benchmarks.Caches;
using Grid.Benchmarks.Disk;
using Grid.Benchmarks.Grains;
using Grid.Benchmarks.Registers;
using Grid.Benchmarks.Replication;

if (args is [SessionCost.Verb])
    SessionCost.Run();
else if (args is [RecordCost.Verb])
    await RecordCost.RunAsync();
else if (args is [JournalCost.Verb, .. string[] folder])
    JournalCost.Run(folder.FirstOrDefault());
else if (args is [CacheCost.Verb, .. string[] part])
    await CacheCost.RunAsync(part);
else if (args is [HitRates.Verb])
    await HitRates.RunAsync();
else if (args is [GrainCallCost.Verb])
    await GrainCallCost.RunAsync();
else
    BenchmarkSwitcher.FromAssembly(typeof(Program).Assembly).Run(args);
