using System.IO.Pipelines;
using Grid.Node.Requests;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;

namespace Grid.Tests.Simulation;

/// <summary>A silo's end of a client's direct connection.</summary>
internal sealed class SimConnection(IDuplexPipe pipe, SimSilo silo)
    : ServedBatches(new DefaultConnectionContext(silo.Name) { Transport = pipe }, silo.Scheduler, new SimRequestHandler(silo.Front))
{
    /// <summary>Connects a client to a silo, and returns the client's end.</summary>
    /// <param name="from">The silo of the client, or null for an external client.</param>
    /// <param name="scheduler">The client's scheduler.</param>
    /// <param name="to">The silo that serves the connection.</param>
    public static RequestConnection Open(SimSilo? from, SimScheduler scheduler, SimSilo to)
    {
        SimSocket socket = new(from, to);
        socket.Serve(new SimConnection(socket.ServerEnd, to));
        RequestConnection client = new(socket.ClientEnd, scheduler, scheduler);
        client.Start();
        return client;
    }

    protected override void OnBatchesRead(int batches) => silo.World.Count("ConnectionRead");
}
