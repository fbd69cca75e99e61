using System.Diagnostics;
using System.Globalization;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Operators;

/// <summary>
/// Reads the local copy in pieces for an external client, and deactivates when idle. The grain key is <c>WHAT-GUID-SHARD/SILO</c>.
/// </summary>
internal abstract class CopyReaderGrain : Grain, ICopyReaderGrain
{
    /// <summary>The idle timeout between requests.</summary>
    protected static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(10);

    private long _usedAt = Stopwatch.GetTimestamp();

    /// <summary>The shard.</summary>
    protected int Shard
    {
        get
        {
            string name = SiloBoundKey.Parse(this.GetPrimaryKeyString()).Name;
            return int.Parse(name[(name.LastIndexOf('-') + 1)..], CultureInfo.InvariantCulture);
        }
    }

    /// <inheritdoc/>
    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        this.RegisterGrainTimer(EndWhenLeftAlone, new GrainTimerCreationOptions(PollPeriod, PollPeriod) { KeepAlive = true });
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) => await EndAsync();

    /// <inheritdoc/>
    public async Task KeepAliveAsync()
    {
        NoteUse();
        try
        {
            await CheckAsync();
        }
        catch (InvalidOperationException)
        {
            await AbandonAsync();
            throw;
        }
    }

    /// <inheritdoc/>
    public async Task AbandonAsync()
    {
        await EndAsync();
        DeactivateOnIdle();
    }

    /// <summary>Returns the interface that a client's call must use.</summary>
    protected static Type ContractOf(IIncomingGrainCallContext call, Type own) =>
        call.Request.GetInterfaceType() == typeof(ICopyReaderGrain) ? typeof(ICopyReaderGrain) : own;

    /// <summary>Prepares a read that has not started, or checks that one that has can continue.</summary>
    /// <exception cref="InvalidOperationException">It cannot.</exception>
    protected abstract Task CheckAsync();

    /// <summary>Resets the idle timeout.</summary>
    protected void NoteUse() => _usedAt = Stopwatch.GetTimestamp();

    /// <summary>Releases the copy. Idempotent.</summary>
    protected abstract ValueTask EndAsync();

    private async Task EndWhenLeftAlone(CancellationToken cancellation)
    {
        if (Stopwatch.GetElapsedTime(_usedAt) > IdleTime)
            await AbandonAsync();
    }
}
