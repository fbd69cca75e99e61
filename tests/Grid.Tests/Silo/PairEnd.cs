using Grid.Client;
using Grid.Node.Copies;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Silo;
using Grid.Silo.Membership;
using Grid.Silo.Pairs;
using Grid.Silo.Requests;
using Grid.Storage;
using Grid.Streams.Queues;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;

namespace Grid.Tests.Silo;

/// <summary>One silo's real listener and outgoing connections, on an in-memory network. The silo has no primaries.</summary>
internal sealed class PairEnd : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly ServiceProvider _services;
    private readonly FrontCalls _calls = new(TimeProvider.System);

    public PairEnd(FakeSilo silo, FakeMembership members, IStreamInbox? inbox = null, int lanes = 1)
    {
        TimeProvider time = TimeProvider.System;
        SiloMembership membership = new(members, silo);
        _services = new ServiceCollection()
            .AddOptions()
            .AddKeyedSingleton<IConnectionFactory>("silos", Network)
            .AddSingleton(_ => Listener!)
            .AddKeyedSingleton(GridConstants.StreamProvider, (_, _) => inbox!)
            .BuildServiceProvider();

        // The connections' watchdogs must not close them on a starved machine.
        FakeTimeProvider stopped = new();
        SiloConnector connector = new(_services, membership, stopped);
        Connections = new PairConnections(connector, membership, new Lanes(lanes), stopped, NullLogger<PairConnections>.Instance)
        {
            ConnectTime = Limit,
        };
        Copies = new CopyHost(silo.Address, new PagePool());

        LocalShards shards = new();
        SiloFront front = new(new BatchDispatcher(shards, reads: null!, static () => 64), _calls, NullLogger<SiloFront>.Instance);
        SiloTransport transport = new(
            new InProcessShards(shards, reads: null!),
            new PairSenderTests.OtherSilo(),
            Connections,
            null!,
            membership,
            Options.Create(new GridClientOptions()),
            time,
            new Lanes(lanes),
            replication: null!,
            loops: null!);
        Control = new ControlCalls(Connections, ControlTime);
        Responder = new ControlResponder(Copies, membership, Control, ControlTime) { CountPendingWork = () => PendingWork };
        Listener = new PairListener(
            new PairReceiver(Copies, static () => default), front, transport, null!, Connections, membership,
            NullLogger<PairListener>.Instance, Responder, new StreamFrames(_services, StreamTime))
        {
            HandshakeTimeout = Limit,
        };
    }

    public string Name => Copies.Silo;

    /// <summary>Carries the connections that this silo opens.</summary>
    public PairPeers Network { get; } = new();

    public CopyHost Copies { get; }

    public PairConnections Connections { get; }

    public PairListener Listener { get; }

    public ControlCalls Control { get; }

    public ControlResponder Responder { get; }

    /// <summary>The clock of <see cref="Control"/> and <see cref="Responder"/>.</summary>
    public FakeTimeProvider ControlTime { get; } = new();

    /// <summary>The clock that measures the processing of stream items.</summary>
    public FakeTimeProvider StreamTime { get; } = new();

    /// <summary>The length of the thread pool's queue, as <see cref="Responder"/> sees it.</summary>
    public long PendingWork { get; set; }

    /// <summary>Handles a connection to this silo's port.</summary>
    public Task AcceptAsync(ConnectionContext context) =>
        Listener.RunAsync(static _ => throw new IOException("it was left to Orleans"), context);

    public void Dispose()
    {
        Connections.Dispose();
        _services.Dispose();
        Copies.Dispose();
        _calls.Dispose();
    }
}
