namespace Grid.Harness.Chaos.Delivery;

/// <summary>The ways in which a stream's second subscriber misbehaves. The end of the stream's key names one.</summary>
internal enum ConsumerFault
{
    Hangs,
    FailsToActivate,
    NeverResumes,
    Rewinds,
    Republishes,

    /// <summary>The handler of a poison event kills its process.</summary>
    Crashes,

    /// <summary>Only the first silo has the grain class, as during a deployment.</summary>
    OtherVersion,

    /// <summary>A client process that receives SIGSTOP.</summary>
    Frozen,

    /// <summary>A client process that receives SIGKILL.</summary>
    Gone,
}

/// <summary>Names the streams and the deliveries of faulty consumers.</summary>
internal static class FaultyStreams
{
    public const int EventsPerPoisonBatch = 3;

    public static string KeyOf(string prefix, ConsumerFault fault) => $"{prefix}.{fault}";

    public static ConsumerFault? FaultOf(string key) =>
        key.Split('.') is [_, var name] && Enum.TryParse(name, out ConsumerFault fault) ? fault : null;

    /// <summary>Returns the name under which a faulty consumer's deliveries are recorded, apart from the healthy one's.</summary>
    public static string RecordNameOf(string key) => $"{key}+faulty";

    public static NumberedItem RecordOf(NumberedItem item) => item with { Producer = RecordNameOf(item.Producer) };

    /// <summary>Returns whether an event of <see cref="ConsumerFault.Crashes"/> is the middle one of its batch.</summary>
    public static bool IsPoison(long number) => number % EventsPerPoisonBatch == 2;

    public static Task RecordAsync(DeliveryLog log, NumberedItem item)
    {
        log.Add(RecordOf(item), identity: "-", isRequeued: false);
        return Task.CompletedTask;
    }
}
