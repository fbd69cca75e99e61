using Grid.Formats.Vcs;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <summary>Chooses a silo's settings at startup and changes them at run time.</summary>
internal static class Settings
{
    /// <summary>Returns the plan's settings with random variations for one silo.</summary>
    public static (PrimaryOptions Primary, ReplicaOptions Replica) Draw(SimPlan plan, SimRandom random)
    {
        PrimaryOptions primary = plan.Primary with { Compress = plan.Primary.Compress != random.Chance(plan.OddSilo) };
        ReplicaOptions replica = plan.Replica;
        if (plan.Zstd && random.Chance(0.8))
            (primary, replica) = (primary with { Codec = VcsCodec.Zstd }, replica with { Capabilities = replica.Capabilities | ReplicaCapabilities.Zstd });
        if (random.Chance(plan.PlainSilo))
            replica = Without(replica, ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd);
        if (random.Chance(plan.SingleChannelSilo))
            replica = Without(replica, ReplicaCapabilities.DualChannel);
        if (plan.Delta && random.Chance(0.9))
            (primary, replica) = (primary with { Delta = DrawDelta(random) }, replica with { Delta = DrawDelta(random) });
        return (primary, replica);
    }

    /// <summary>Returns limits so small that a few entries need several ranges and messages, and short values are compared in parts.</summary>
    private static DeltaOptions DrawDelta(SimRandom random) => new()
    {
        MinDataBytes = 0,
        MaxShare = random.Chance(0.15) ? 0.5 : 1000,
        EntriesPerRange = random.Between(1, 8),
        MaxMessageBytes = random.Between(512, 32 << 10),
        MaxInlineBytes = random.Chance(0.5) ? 8 : 4096,
    };

    /// <summary>Changes one setting of a running silo.</summary>
    public static void Flip(World world, SimSilo silo)
    {
        PrimaryOptions primary = silo.PrimaryOptions;
        ReplicaOptions replica = silo.ReplicaOptions;
        switch (world.Faults.Below(9))
        {
            case 0 when world.Plan.Zstd:
                primary = primary with { Codec = primary.Codec == VcsCodec.Zstd ? VcsCodec.Lz4 : VcsCodec.Zstd };
                break;
            case 0 or 1:
                primary = primary with { Compress = !primary.Compress };
                break;
            case 2:
                primary = primary with { DualChannel = !primary.DualChannel };
                break;
            case 3:
                primary = primary with { Transport = primary.Transport == SyncTransport.Disk ? SyncTransport.Diskless : SyncTransport.Disk };
                break;
            case 4:
                primary = primary with { MixedCohort = primary.MixedCohort == MixedCohort.And ? MixedCohort.Split : MixedCohort.And };
                break;
            case 5:
                replica = replica with { LoadMode = replica.LoadMode == LoadMode.Swap ? LoadMode.Discard : LoadMode.Swap };
                break;
            case 6 when world.Plan.Zstd:
                replica = replica.Capabilities.HasFlag(ReplicaCapabilities.Zstd)
                    ? Without(replica, ReplicaCapabilities.Zstd)
                    : replica with { Capabilities = replica.Capabilities | ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd };
                break;
            case 6 or 7:
                replica = Without(replica with { Capabilities = replica.Capabilities ^ ReplicaCapabilities.Lz4 }, ReplicaCapabilities.Zstd);
                break;
            default:
                replica = replica with { Capabilities = replica.Capabilities ^ ReplicaCapabilities.DualChannel };
                break;
        }

        Change(silo, primary, replica);
    }

    private static void Change(SimSilo silo, PrimaryOptions primary, ReplicaOptions replica)
    {
        World world = silo.World;
        bool isPrimary = primary != silo.PrimaryOptions;
        world.Count("SettingsFlipped");
        world.NoteCause(silo, "settings");
        world.Note($"{silo.Name} is set to {(isPrimary ? $"compress {primary.Compress} by {primary.Codec}, dual {primary.DualChannel}, {primary.Transport}, {primary.MixedCohort}" : $"{replica.Capabilities}, {replica.LoadMode}")}");
        silo.PrimaryOptions = primary;
        silo.ReplicaOptions = replica;
        world.After(world.Random.Below(5000), silo, () =>
        {
            world.NoteCause(silo, "settings");
            foreach (Slot slot in silo.Slots)
            {
                if (isPrimary)
                    slot.Primary?.Reconfigure(silo.PrimaryOptions);
                else
                    slot.Replica?.Reconfigure(silo.ReplicaOptions);
            }
        });
    }

    private static ReplicaOptions Without(ReplicaOptions replica, ReplicaCapabilities capability) =>
        replica with { Capabilities = replica.Capabilities & ~capability };
}
