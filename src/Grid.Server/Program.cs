using Grid.Server;
using Grid.Server.Balancing;
using Grid.Server.Serving;

SiloRuntime.Configure(args);
return await (args is [BalancerProcess.Argument, .. var rest] ? BalancerProcess.RunAsync(rest) : GridCommand.RunAsync(args));
