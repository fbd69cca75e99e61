using System.Net;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;

namespace Grid.Benchmarks.Calls;

/// <summary>The running servers of one product. Their CPU time excludes background compilation and idle work.</summary>
internal sealed class CallServers(string name, IPeerServer server) : IAsyncDisposable
{
    private const int IdleSamples = 3;
    private static readonly TimeSpan IdleSample = TimeSpan.FromSeconds(1);

    private double _idleCores;

    public string Name => name;

    public IPEndPoint RespPort => server.RespPort;

    public int Replicas => server.Processes.Count - 1;

    public static async Task<CallServers> StartAsync(string name, PeersSetup setup, string folder, CancellationToken cancellation)
    {
        // The silos inherit this. It keeps the thread of their background compiler alive, so that its CPU time stays readable.
        Environment.SetEnvironmentVariable("DOTNET_TC_BackgroundWorkerTimeoutMs", "7FFFFFF");
        return new CallServers(name, await Peer.All.Single(peer => peer.Name == name).StartAsync(setup, folder, cancellation));
    }

    /// <summary>Takes the CPU use of the quietest of a few seconds without calls as the idle rate.</summary>
    public async Task MeasureIdleAsync(CancellationToken cancellation)
    {
        _idleCores = double.MaxValue;
        for (int i = 0; i < IdleSamples; i++)
        {
            CpuMeter meter = new(ReadCpuTime);
            await Task.Delay(IdleSample, cancellation);
            CpuSample sample = meter.Read();
            _idleCores = Math.Min(_idleCores, sample.Servers!.Value / sample.Elapsed);
        }
    }

    /// <summary>Returns the CPU time that some work causes. The work receives a function that returns its duration so far.</summary>
    public async Task<TimeSpan> MeasureAsync(Func<Func<TimeSpan>, Task> work)
    {
        CpuMeter meter = new(ReadCpuTime);
        await work(() => meter.Elapsed);
        CpuSample sample = meter.Read();
        return sample.Servers!.Value - (sample.Elapsed * _idleCores);
    }

    public ValueTask DisposeAsync() => server.DisposeAsync();

    private TimeSpan? ReadCpuTime() =>
        new TimeSpan(server.Processes.Sum(static id => ProcessCpuTime.Of(id).Ticks - ProcessCpuTime.OfBackgroundCompiler(id).Ticks));
}
