using Grid.Server;
using Grid.Server.Serving;

SiloRuntime.Configure(args);
return await GridCommand.RunAsync(args);
