using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using Grid.Cluster.Tests.Embedding;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Cluster.Tests.Client;

/// <summary>Connection middleware that partitions in-process silos. As with lost packets, connections stall without an error.</summary>
internal sealed class SiloNetwork
{
    private readonly ConcurrentDictionary<(int Low, int High), TaskCompletionSource> _cuts = new();

    /// <summary>Routes the connections that a silo opens through this network.</summary>
    public void AddTo(IServiceCollection services) =>
        services.Configure<SiloConnectionOptions>(options => options.ConfigureSiloOutboundConnection(connections =>
        {
            int port = connections.ApplicationServices.GetRequiredService<IOptions<EndpointOptions>>().Value.SiloPort;
            connections.Use(next => context => RelayAsync(LinkOf(port, ((IPEndPoint)context.RemoteEndPoint!).Port), context, next));
        }));

    /// <summary>Holds all bytes between two silos until <see cref="Heal"/>.</summary>
    public void Cut(IHost one, IHost other) => _cuts.TryAdd(
        LinkOf(EmbeddedHost.EndpointsOf(one).SiloPort, EmbeddedHost.EndpointsOf(other).SiloPort),
        new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

    public void Heal()
    {
        foreach (TaskCompletionSource cut in _cuts.Values)
            cut.SetResult();
        _cuts.Clear();
    }

    private static (int Low, int High) LinkOf(int port, int otherPort) => (Math.Min(port, otherPort), Math.Max(port, otherPort));

    private async Task RelayAsync((int Low, int High) link, ConnectionContext context, ConnectionDelegate next)
    {
        IDuplexPipe socket = context.Transport;
        Pipe input = new();
        Pipe output = new();
        using CancellationTokenSource ended = new();
        Task copying = Task.WhenAll(
            CopyAsync(link, socket.Input, input.Writer, ended.Token), CopyAsync(link, output.Reader, socket.Output, ended.Token));
        context.Transport = new DuplexPipe(input.Reader, output.Writer);
        try
        {
            await next(context);
        }
        finally
        {
            await ended.CancelAsync();
            context.Abort();
            await copying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CopyAsync((int Low, int High) link, PipeReader from, PipeWriter to, CancellationToken ended)
    {
        try
        {
            ReadResult read;
            do
            {
                read = await from.ReadAsync(ended);
                byte[] bytes = read.Buffer.ToArray();
                from.AdvanceTo(read.Buffer.End);
                if (_cuts.TryGetValue(link, out TaskCompletionSource? cut))
                    await cut.Task.WaitAsync(ended);
                await to.WriteAsync(bytes, ended);
            }
            while (!read.IsCompleted);
        }
        finally
        {
            await from.CompleteAsync();
            await to.CompleteAsync();
        }
    }
}
