using System.CommandLine;
using Grid.Server.Configuration;

namespace Grid.Server.Serving;

/// <summary><c>grid serve</c>: runs a silo until it receives a stop signal.</summary>
internal static class ServeCommand
{
    public const string Name = "serve";

    /// <summary>Creates the command.</summary>
    /// <param name="extend">Returns the harness's changes to the silo, for the options that it adds to the command.</param>
    public static Command Create(Func<ParseResult, Action<ISiloBuilder>?>? extend = null)
    {
        LayerOptions options = new();
        Option<int?> siloPort = new("--silo-port") { Description = "The port for other silos (Silo:SiloPort).", HelpName = "PORT" };
        Option<int?> gatewayPort = new("--gateway-port") { Description = "The port for clients (Silo:GatewayPort).", HelpName = "PORT" };
        Option<int?> httpPort = new("--http-port")
        {
            Description = "The port for health probes, metrics and the admin page (Silo:HttpPort); 0 disables it.",
            HelpName = "PORT",
        };
        Option<int?> respPort = new("--resp-port") { Description = "The port for Redis clients (Grid:RespPort); off by default.", HelpName = "PORT" };
        Option<bool> singleShard = new("--resp-single-shard")
        {
            Description = "Keep each Redis database in one shard, so that its transactions need no other shard (Grid:RespSingleShard).",
        };
        Option<string?> name = new("--name") { Description = "The silo's name in status output and logs (Silo:Name).", HelpName = "NAME" };
        Option<string?> first = new("--first")
        {
            Description = "One seed silo, which overrides --join (Clustering:FirstSilo). Only Development clustering needs it.",
            HelpName = "HOST:PORT",
        };
        Option<string?> join = new("--join")
        {
            Description = "The addresses and silo ports of the cluster's seed silos (Clustering:Silos).",
            HelpName = "HOST:PORT,...",
        };
        Command serve = new(Name, "Run a silo until SIGTERM or Ctrl-C.")
        {
            siloPort, gatewayPort, httpPort, respPort, singleShard, name, join, first,
        };
        options.AddTo(serve);
        serve.SetAction((parsed, _) => RunAsync(() => ServerSettings.Read(options.Load(
            parsed,
            ("Silo:SiloPort", parsed.GetValue(siloPort)?.ToString()),
            ("Silo:GatewayPort", parsed.GetValue(gatewayPort)?.ToString()),
            ("Silo:HttpPort", parsed.GetValue(httpPort)?.ToString()),
            ("Grid:RespPort", parsed.GetValue(respPort)?.ToString()),
            ("Grid:RespSingleShard", parsed.GetValue(singleShard) ? "true" : null),
            ("Silo:Name", parsed.GetValue(name)),
            ("Clustering:Silos", parsed.GetValue(join)),
            ("Clustering:FirstSilo", parsed.GetValue(first))), startsSilo: true), extend?.Invoke(parsed)));
        return serve;
    }

    private static async Task<int> RunAsync(Func<ServerSettings> readSettings, Action<ISiloBuilder>? extend)
    {
        using ServiceSignals signals = new();
        return OperatingSystem.IsWindows() && WindowsService.IsCurrentProcess
            ? await WindowsService.RunAsync(() => RunSiloAsync(readSettings(), extend, signals), signals.RequestStop)
            : await RunSiloAsync(readSettings(), extend, signals);
    }

    private static async Task<int> RunSiloAsync(ServerSettings settings, Action<ISiloBuilder>? extend, ServiceSignals signals)
    {
        await new DefaultClustering(settings).ResolveAsync();
        try
        {
            return await SiloProcess.RunAsync(settings, extend, signals);
        }
        catch (OperationCanceledException) when (signals.IsStopRequested)
        {
            // A service that is stopped while it starts has not failed.
            return ExitCode.Done;
        }
    }
}
