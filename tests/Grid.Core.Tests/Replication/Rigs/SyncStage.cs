using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Grid.Replication.FullSync;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>Runs full syncs without a primary. It records their effects and ends links as a primary does.</summary>
internal sealed class SyncStage : IFullSyncLinks
{
    private long _ms;

    public SyncStage(PrimaryOptions options)
    {
        IPrimaryOutput output = DispatchProxy.Create<IPrimaryOutput, Recorder>();
        ((Recorder)(object)output).Configured = Configured;
        Syncs = new FullSyncs(PrimaryRig.NewCopy("a"), Links, new CountedEntropy(1), output, this) { Options = options };
    }

    public FullSyncs Syncs { get; }

    public LinkTable Links { get; } = new();

    /// <summary>The names of the recorded effects.</summary>
    public List<string> Configured { get; } = [];

    public bool AreAllLinked { get; set; }

    public Instant Now => new(_ms, _ms);

    /// <summary>Returns the link of a replica that attached with an empty copy.</summary>
    public static PrimaryLink Link(string silo, ReplicaCapabilities capabilities = ReplicaCapabilities.None)
    {
        AttachRequest request = new()
        {
            Shard = 0,
            Copy = new CopyName(silo, Guid.Empty),
            NextCopyId = Guid.NewGuid(),
            Attach = 1,
            Capabilities = capabilities,
            Complete = false,
            LogEnd = 0,
            Applied = 0,
            History = [],
            Lineage = PrimaryRig.Lineage,
            EpochSeen = 0,
        };
        return new PrimaryLink(request, nowMs: 0);
    }

    /// <summary>Adds a replica that needs a full sync.</summary>
    public PrimaryLink Enter(string silo)
    {
        PrimaryLink link = Link(silo);
        Links.Add(link);
        Syncs.Enter(link, Now);
        return link;
    }

    public void Pass(long ms)
    {
        _ms += ms;
        Syncs.CloseWindowWhenDue(Now);
    }

    /// <summary>Returns the effects recorded since the last call.</summary>
    public string[] Take()
    {
        string[] printed = [.. Configured.Where(name => name != nameof(IPrimaryOutput.Report))];
        Configured.Clear();
        return printed;
    }

    public void End(PrimaryLink link, LinkEndReason why, string details, Instant now)
    {
        Configured.Add($"End {link.Silo}");
        Links.Remove(link.Silo);
        if (link.Phase == LinkPhase.Syncing)
            Syncs.OnMemberLeft(link);
    }

    public bool ExpectsReplica(Instant now) => false;

    public void Announce(PrimaryLink link, SyncAnnouncement announcement, Instant now) => Configured.Add($"Announce {link.Silo}");

    public void SendMutations(PrimaryLink link, Instant now) => Configured.Add($"SendMutations {link.Silo}");

    /// <summary>Records the requested effects.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "A proxy is derived from it at run time.")]
    public class Recorder : DispatchProxy
    {
        public List<string> Configured { get; set; } = [];

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            Configured.Add(targetMethod!.Name);
            return null;
        }
    }
}
