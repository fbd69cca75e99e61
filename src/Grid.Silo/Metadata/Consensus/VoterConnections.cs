using System.Buffers;
using System.IO.Pipelines;
using Grid.Consensus;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Node.Time;
using Grid.Replication.Recovery;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>
/// Accepts voter requests on the Orleans silo port, so that no extra port is needed and the same protection applies. A connection is a
/// voter connection if it starts with <see cref="VoterFrame.Opening"/>.
/// </summary>
internal sealed partial class VoterConnections(
    VoterPeers peers, ExitWitness witness, RegisterSettings settings, TimeProvider time, ILogger<VoterConnections> logger)
{
    private const int AnsweringMax = 256;

    /// <summary>How long a connection to the gateway may stay silent. The gateway's login allows the same time.</summary>
    private static readonly TimeSpan OpeningTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Adds the handler to the silo port, and a refusal to the gateway.</summary>
    public static void AddTo(IServiceCollection services, Func<bool>? isUsed = null)
    {
        services.AddSingleton<VoterConnections>();
        services.AddSingleton<ExitWitness>();
        SiloConnectionHooks.AddLast(
            services,
            gateway: port => Use(port, static (handler, next, context) => handler.RefuseOnGatewayAsync(next, context)),
            inbound: port => Use(port, static (handler, next, context) => handler.RunAsync(next, context)));

        void Use(IConnectionBuilder port, ConnectionHandlers.Handler<VoterConnections> handler)
        {
            if (isUsed?.Invoke() is not false)
                port.Use(handler);
        }
    }

    private async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        bool isOurs;
        try
        {
            isOurs = await IsOursAsync(context.Transport.Input, context.ConnectionClosed).ConfigureAwait(false);
        }
        catch (Exception end) when (end is IOException or ConnectionAbortedException or ConnectionResetException or OperationCanceledException)
        {
            return;
        }

        if (!isOurs)
        {
            await next(context).ConfigureAwait(false);
            return;
        }

        (context as SocketConnection)?.LeaveLoop();
        try
        {
            Stream input = context.Transport.Input.AsStream(leaveOpen: true);
            VoterFrame? first = await VoterFrame.ReadAsync(input, context.ConnectionClosed).ConfigureAwait(false);
            if (first is { Kind: VoterFrameKind.Contact })
                await ReadReportsAsync(first, input, context).ConfigureAwait(false);
            else
                await AnswerAllAsync(first, input, context.Transport.Output, context.ConnectionClosed).ConfigureAwait(false);
        }
        catch (Exception end) when (end is IOException or ConnectionAbortedException or ConnectionResetException or OperationCanceledException or InvalidOperationException)
        {
            LogEnded(end, context.RemoteEndPoint);
        }
        catch (MalformedException nonsense)
        {
            LogNonsense(nonsense, context.RemoteEndPoint);
        }
    }

    /// <summary>Names the silo port to a silo that has this gateway among its seeds.</summary>
    private async Task RefuseOnGatewayAsync(ConnectionDelegate next, ConnectionContext context)
    {
        bool isOurs;
        try
        {
            using CancellationTokenSource deadline = new(OpeningTimeout);
            isOurs = await IsOursAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception end) when (end is IOException or OperationCanceledException)
        {
            return;
        }

        if (!isOurs)
        {
            await next(context).ConfigureAwait(false);
            return;
        }

        PooledBuffer refusal = VoterFrame.Begin(0, VoterFrameKind.WrongPort);
        refusal.WriteUInt32((uint)settings.Address.Port);
        VoterFrame.End(refusal);
        context.Transport.Output.Write(refusal.Memory.Span);
        refusal.Release();
        await RefusedClients.SendAllAsync(context).ConfigureAwait(false);
    }

    /// <summary>Peeks at the first bytes and consumes them only for a voter connection.</summary>
    private static async ValueTask<bool> IsOursAsync(PipeReader input, CancellationToken closed)
    {
        while (true)
        {
            ReadResult read = await input.ReadAsync(closed).ConfigureAwait(false);
            int seen = (int)Math.Min(read.Buffer.Length, VoterFrame.Opening.Length);
            bool differs = !read.Buffer.Slice(0, seen).ToArray().AsSpan().SequenceEqual(VoterFrame.Opening[..seen]);
            if (!differs && seen == VoterFrame.Opening.Length)
            {
                input.AdvanceTo(read.Buffer.GetPosition(seen));
                return true;
            }

            if (differs || read.IsCompleted)
            {
                input.AdvanceTo(read.Buffer.Start);
                return false;
            }

            input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    /// <summary>Reads to the end of the input, even if the connection has closed meanwhile.</summary>
    private async Task ReadReportsAsync(VoterFrame? next, Stream input, ConnectionContext context)
    {
        Guid voter = default;
        for (; next is { } report; next = await VoterFrame.ReadAsync(input, CancellationToken.None).ConfigureAwait(false))
        {
            (voter, bool isInContact) = ContactLink.Read(report.Contents);
            witness.OnReport(voter, isInContact, time.NowMs);
        }

        // After a reset, Orleans' transport throws an exception, but Grid's ends the input.
        if (context is not SocketConnection { IsAborted: true })
            witness.OnClosed(voter, time.NowMs);
    }

    /// <summary>Handles requests concurrently, so responses can be out of order.</summary>
    private async Task AnswerAllAsync(VoterFrame? next, Stream input, PipeWriter output, CancellationToken closed)
    {
        using SemaphoreSlim answering = new(AnsweringMax), writing = new(1);
        List<Task> answers = [];
        try
        {
            for (; next is { } frame; next = await VoterFrame.ReadAsync(input, closed).ConfigureAwait(false))
            {
                answers.RemoveAll(static answer => answer.IsCompletedSuccessfully);
                if (answers.Find(static answer => answer.IsCompleted) is { } failed)
                    await failed.ConfigureAwait(false);
                await answering.WaitAsync(closed).ConfigureAwait(false);
                answers.Add(AnswerAsync(frame, output, answering, writing, closed));
            }
        }
        finally
        {
            await Task.WhenAll(answers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task AnswerAsync(VoterFrame frame, PipeWriter output, SemaphoreSlim answering, SemaphoreSlim writing, CancellationToken closed)
    {
        PooledBuffer answer = VoterFrame.Begin(frame.Call, frame.Kind);
        try
        {
            await peers.AnswerAsync(frame, answer).ConfigureAwait(false);
            VoterFrame.End(answer);
            await writing.WaitAsync(closed).ConfigureAwait(false);
            try
            {
                await output.WriteAsync(answer.Memory, closed).ConfigureAwait(false);
            }
            finally
            {
                writing.Release();
            }
        }
        finally
        {
            answer.Release();
            answering.Release();
        }
    }

    [LoggerMessage(EventId = 2218, Level = LogLevel.Debug, Message = "The metadata connection from {Remote} closed")]
    private partial void LogEnded(Exception end, System.Net.EndPoint? remote);

    [LoggerMessage(EventId = 2219, Level = LogLevel.Warning,
        Message = "Closed the metadata connection from {Remote} because this release cannot parse its data")]
    private partial void LogNonsense(Exception nonsense, System.Net.EndPoint? remote);
}
