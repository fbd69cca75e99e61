using Grid.Server;
using Grid.Server.Balancing;
using Grid.Server.Serving;

if (args is [ServeCommand.Name, ..] || (args is ["backup", ..] && args.Contains("--continuous")))
    SiloRuntime.Configure();
else if (HarnessCommands.IsSelectedBy(args))
    return HarnessCommands.Run(args);
return await (args is [BalancerProcess.Argument, .. var rest] ? BalancerProcess.RunAsync(rest) : GridCommand.RunAsync(args));
