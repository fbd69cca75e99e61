using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;
using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Operators;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks the resources and clock of each silo, and compares builds and settings across silos.</summary>
internal static class SiloChecks
{
    private const double ClockWarningMs = 500;
    private const double ClockErrorMs = 5000;
    private const double FullOfHeap = 0.9;
    private const double FullOfMemory = 0.92;
    private const double FullAfterLoss = 0.85;
    private const double LogsOfHeap = 0.25;
    private const double FullOfDescriptors = 0.8;
    private const int DescriptorsMin = 4096;

    /// <summary>Settings that may differ between silos.</summary>
    private static readonly string[] OwnSettings =
    [
        "Weight", "HoldsData", "DataDirectory", "SnapshotDirectory", "MemoryMax", "MaxBacklogMemory",
        "RespAddress", "RespAdvertisedHost", "RespAdvertisedPortOffset",
    ];

    /// <summary>Each of these settings limits the memory of the backlogs.</summary>
    private static readonly string[] BacklogSettings = ["MemoryMax", "MaxBacklogMemory", "DataDirectory"];

    public static void Check(IReadOnlyList<SiloExamination> silos, Func<string, string> nameOf, Findings findings)
    {
        foreach (SiloExamination silent in silos.Where(static silo => silo.Problem is not null))
            findings.Error("silo.silent", $"{nameOf(silent.Silo)} is not responding: {silent.Problem!.TrimEnd('.')}.",
                "Check its log and load. Restart it if it stays unresponsive.");
        SiloExamination[] answered = [.. silos.Where(static silo => silo.Problem is null)];
        foreach (SiloExamination silo in answered)
        {
            string name = nameOf(silo.Silo);
            CheckMemory(silo, name, answered, findings);
            CheckDescriptors(silo, name, findings);
            double apart = Math.Abs(silo.ClockAheadMs) - silo.ClockUncertaintyMs;
            if (apart > ClockWarningMs)
                findings.Add(apart > ClockErrorMs ? Severity.Error : Severity.Warning, "clock.silos",
                    $"The clock of {name} is {ClockText.Of(silo.ClockAheadMs)} that of the queried silo. " +
                    "Entries expire early or late when their primary moves.",
                    "Synchronize the clocks of all machines with NTP (chrony, systemd-timesyncd).");
        }

        if (answered.FirstOrDefault(static silo => silo is { Users: > 0, Administrators: 0 }) is { } closed)
            findings.Error("security.administrator",
                $"The cluster has {closed.Users} users, but no administrator who can authenticate. Nobody can change permissions or drain a silo.",
                "Set Security:Administrator and AdministratorPassword (the output of 'grid user hash') on one silo and restart it " +
                "(src/docs/operating/users.md).");
        if (answered.Length > 0 && answered.All(static silo => silo is { Users: 0, Encryption.Length: > 0 }))
            findings.Note("security.users", "The cluster has no users, so any client with a certificate from its authority has full access.",
                "Add users if anyone other than silos and operators has such a certificate (src/docs/operating/users.md).");
        bool lacksProfile = answered.Any(static silo =>
            silo.Settings.GetValueOrDefault(nameof(GridOptions.Profile)) == nameof(GridProfile.None));
        if (lacksProfile && ProfileNotice.AreOnSeveralMachines(silos.Select(static silo => silo.Silo)))
            findings.Note("profile.none", ProfileNotice.Problem, ProfileNotice.Remedy);
        CheckSame("version.mix", "Grid builds", answered, static silo => silo.Version, nameOf,
            "Finish the upgrade. Run mixed builds only during a rolling upgrade.", findings);
        CheckSame("version.runtime", "runtimes", answered, static silo => silo.Runtime, nameOf, "Use the same image for all silos.", findings);
        CheckSame("security.differ", "encryption", answered, static silo => silo.Encryption.Length == 0 ? "none" : silo.Encryption, nameOf,
            "Finish the change, applying each step to all silos before the next (src/docs/operating/security.md).", findings);
        foreach (string key in answered.SelectMany(static silo => silo.Settings.Keys).Distinct().Except(OwnSettings).Order(StringComparer.Ordinal))
        {
            // A silo of an earlier version can't have a setting that a later one has added.
            string[] versions = [.. answered.Where(silo => silo.Settings.ContainsKey(key)).Select(static silo => silo.Version)];
            SiloExamination[] able = Array.FindAll(answered, silo => versions.Contains(silo.Version));
            CheckSame("settings.differ", $"values of Grid:{key}", able, silo => silo.Settings.GetValueOrDefault(key, "none"), nameOf,
                "Use the same silo.json on all silos. For a setting that is read at startup, restart the silos that have the old " +
                "value.", findings);
        }
    }

    private static void CheckMemory(SiloExamination silo, string name, SiloExamination[] all, Findings findings)
    {
        if (!silo.ServerGc)
            findings.Warn("memory.gc", $"{name} uses workstation garbage collection.",
                "Give it at least 2 CPUs, which server garbage collection needs. Remove DOTNET_gcServer=0 from its environment, and set " +
                "ServerGarbageCollection to true in the project of an application that hosts it.");
        if (silo.MemoryLimitBytes > 0 && silo.HeapLimitBytes > silo.MemoryLimitBytes)
            findings.Error("memory.limit",
                $"The GC heap limit of {name} is {Amounts.Bytes(silo.HeapLimitBytes)}, but its process is limited to " +
                $"{Amounts.Bytes(silo.MemoryLimitBytes)}. The kernel will kill it when it exceeds that.",
                "Remove DOTNET_GCHeapHardLimit, or set it to at most 90% of the process limit.");
        if (silo.MemoryLimitBytes > 0 && silo.ResidentBytes > FullOfMemory * silo.MemoryLimitBytes)
            findings.Error("memory.resident",
                $"{name} uses {Amounts.Bytes(silo.ResidentBytes)} of its {Amounts.Bytes(silo.MemoryLimitBytes)} memory limit. " +
                "The kernel will kill it when it exceeds that.",
                "Give it more memory, or start more silos.");
        if (silo.HeapLimitBytes <= 0)
            return;
        string memoryMax = silo.Settings.GetValueOrDefault(nameof(GridOptions.MemoryMax), "");
        if (MemoryAmount.Parse(memoryMax, silo.HeapLimitBytes) > silo.HeapLimitBytes)
            findings.Warn("memory.limit",
                $"Grid:MemoryMax is {memoryMax} on {name}, but its heap can use only {Amounts.Bytes(silo.HeapLimitBytes)}. " +
                "It will run out of memory before it reaches that setting.",
                "Set Grid:MemoryMax to a share such as 80%, or give the silo more memory.");
        long held = silo.DataBytes + silo.LogBytes;
        int holders = all.Count(static one => one.Settings.GetValueOrDefault(nameof(GridOptions.HoldsData)) != bool.FalseString);
        double growth = holders < 2 ? 1 : (double)holders / (holders - 1);

        // A silo has at most one copy of each shard.
        if (silo.Copies > 0 && int.TryParse(silo.Settings.GetValueOrDefault(nameof(GridOptions.ShardCount)), out int shards))
            growth = Math.Min(growth, (double)shards / silo.Copies);
        double afterLoss = held * growth;
        string limit = $"its GC heap limit is {Amounts.Bytes(silo.HeapLimitBytes)}";
        if (held > FullOfHeap * silo.HeapLimitBytes)
            findings.Error("memory.full",
                $"{name} holds {Amounts.Bytes(held)} of data and logs; {limit}.", "Start more silos, or give each more memory.");
        else if (growth > 1 && afterLoss > FullAfterLoss * silo.HeapLimitBytes)
            findings.Warn("memory.headroom",
                $"{name} holds {Amounts.Bytes(held)} of data and logs, and would hold {Amounts.Bytes((long)afterLoss)} after a silo failure; {limit}.",
                "Start another silo, or give each more memory. The remaining silos must have capacity for a failed silo's data.");
        if (BacklogSettings.Any(key => silo.Settings.GetValueOrDefault(key, "").Length > 0))
            return;

        // Without a budget, only BacklogBytesMax limits the backlogs.
        if (long.TryParse(silo.Settings.GetValueOrDefault("BacklogBytesMax"), out long backlog) && silo.Copies * backlog > LogsOfHeap * silo.HeapLimitBytes)
            findings.Warn("memory.backlog",
                $"The backlogs of {name}'s {silo.Copies} copies may grow to {Amounts.Bytes(silo.Copies * backlog)}; {limit}.",
                $"Set Grid:MaxBacklogMemory to {LogsOfHeap * 100:0}% or less, or lower Grid:BacklogBytesMax ({Amounts.Bytes(backlog)}) to " +
                $"{Amounts.Bytes(Math.Max(64 << 10, (long)(LogsOfHeap * silo.HeapLimitBytes / silo.Copies)))} or less.");
    }

    private static void CheckDescriptors(SiloExamination silo, string name, Findings findings)
    {
        if (silo.DescriptorsMax == 0)
            return;
        if (silo.DescriptorsOpen > FullOfDescriptors * silo.DescriptorsMax)
            findings.Error("descriptors.full",
                $"{name} has {silo.DescriptorsOpen} of {silo.DescriptorsMax} file descriptors open and will soon be unable to accept connections.",
                "Raise its limit (ulimit -n, LimitNOFILE), and find out which clients open so many connections.");
        else if (silo.DescriptorsMax < DescriptorsMin)
            findings.Warn("descriptors.limit",
                $"{name} is limited to {silo.DescriptorsMax} file descriptors. Each client and silo uses several.",
                "Raise the limit to 65536 (ulimit -n, LimitNOFILE).");
    }

    private static void CheckSame(string check, string what, SiloExamination[] silos, Func<SiloExamination, string> value, Func<string, string> nameOf, string change, Findings findings)
    {
        IGrouping<string, SiloExamination>[] groups = [.. silos.GroupBy(value).OrderByDescending(static group => group.Count())];
        if (groups.Length > 1)
            findings.Warn(check, $"The silos have different {what}: {string.Join("; ", groups.Select(group => $"{group.Key} ({string.Join(", ", group.Select(silo => nameOf(silo.Silo)).Take(8))})"))}.", change);
    }
}
