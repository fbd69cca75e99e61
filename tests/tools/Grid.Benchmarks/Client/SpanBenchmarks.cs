using System.Diagnostics;
using BenchmarkDotNet.Attributes;
using Grid.Client.Telemetry;
using Grid.Transport.Telemetry;

namespace Grid.Benchmarks.Client;

/// <summary>
/// Measures the tracing overhead of an untraced call: there is no listener, the caller is not sampled, or the sampler drops the span.
/// </summary>
[MemoryDiagnoser]
public sealed class SpanBenchmarks : IDisposable
{
    private readonly string _keyspace = "orders";
    private ActivityListener? _listener;
    private Activity? _caller;

    [GlobalSetup(Target = nameof(CallerNotSampled))]
    public void Unsampled()
    {
        Listen();
        _caller = new Activity("caller").Start();
    }

    [GlobalSetup(Target = nameof(Dropped))]
    public void Listen()
    {
        // Respond as the OpenTelemetry SDK does for a root span that its sampler drops.
        _listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = static (ref _) => ActivitySamplingResult.PropagationData,
        };
        ActivitySource.AddActivityListener(_listener);
    }

    [GlobalCleanup]
    public void Dispose()
    {
        _caller?.Stop();
        _listener?.Dispose();
    }

    [Benchmark]
    public object? NoListener() => GridSpans.StartCall(_keyspace, "get", 1);

    [Benchmark]
    public object? CallerNotSampled()
    {
        // An iteration may run on a different thread from the setup.
        Activity.Current = _caller;
        return GridSpans.StartCall(_keyspace, "get", 1);
    }

    [Benchmark]
    public object? Dropped() => GridSpans.StartCall(_keyspace, "get", 1);
}
