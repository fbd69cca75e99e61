using BenchmarkDotNet.Running;
using Grid.Benchmarks.Caches;
using Grid.Benchmarks.Calls;
using Grid.Benchmarks.Disk;
using Grid.Benchmarks.DurableStreams;
using Grid.Benchmarks.Formats;
using Grid.Benchmarks.Grains;
using Grid.Benchmarks.Jobs;
using Grid.Benchmarks.Pages;
using Grid.Benchmarks.Registers;
using Grid.Benchmarks.Replication;

if (args is [SessionCost.CommandName])
    SessionCost.Run();
else if (args is [Lz4Encoders.CommandName])
    Lz4Encoders.Run();
else if (args is [OrderLines.CommandName, string count])
    OrderLines.Run(count);
else if (args is [Checksums.CommandName])
    Checksums.Run();
else if (args is [PlannerCost.CommandName])
    PlannerCost.Run();
else if (args is [IdleCalls.CommandName, .. string[] size])
    await IdleCalls.RunAsync(size);
else if (args is [RecordCost.CommandName])
    await RecordCost.RunAsync();
else if (args is [JournalCost.CommandName, .. string[] folder])
    JournalCost.Run(folder.FirstOrDefault());
else if (args is [CacheCost.CommandName, .. string[] part])
    await CacheCost.RunAsync(part);
else if (args is [NearCacheCost.CommandName])
    await NearCacheCost.RunAsync();
else if (args is [JobThroughput.CommandName, .. string[] jobArguments])
    await JobThroughput.RunAsync(jobArguments);
else if (args is [CallsCommand.CommandName, .. string[] calls])
    Environment.ExitCode = await CallsCommand.RunAsync(calls);
else if (args is [HitRates.CommandName])
    await HitRates.RunAsync();
else if (args is [GrainCallCost.CommandName])
    await GrainCallCost.RunAsync();
else if (args is [GrainFloor.CommandName, string grid, .. string[] floor])
    await GrainFloor.RunAsync(grid, floor);
else if (args is [FloorCluster.SiloArgument, string firstPort, string index])
    await FloorCluster.RunOrleansSiloAsync(firstPort, index);
else if (args is [PageCost.CommandName or InstancesCost.CommandName or DeploymentCost.CommandName, ..])
    Environment.ExitCode = await PageCommand.RunAsync(args[0], args[1..]);
else if (args is [PageApplication.CommandName, .. string[] settings])
    await PageApplication.RunAsync(settings);
else if (args is [StreamCost.CommandName, .. string[] streams])
    await StreamCost.RunAsync(streams);
else
    BenchmarkSwitcher.FromAssembly(typeof(Program).Assembly).Run(args);
