namespace Grid.Harness.Chaos.Delivery;

/// <summary>Controls the faulty consumers in other processes through files, which do not depend on the grid.</summary>
/// <param name="deliveries">The directory of the <see cref="DeliveryLog"/>.</param>
internal sealed class ConsumerSignals(string deliveries)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly string _folder = Directory.CreateDirectory(Path.Combine(deliveries, "signals")).FullName;

    public bool IsCrashAllowed => File.Exists(CrashPermit);

    private string CrashPermit => Path.Combine(_folder, "crash");

    /// <summary>Makes the faulty consumer of a stream work.</summary>
    public void Repair(string key) => File.WriteAllText(Path.Combine(_folder, key), "");

    public bool IsRepaired(string key) => File.Exists(Path.Combine(_folder, key));

    /// <summary>Allows one crash. Crashes in quick succession could destroy all copies of a shard.</summary>
    public void AllowCrash() => File.WriteAllText(CrashPermit, "");

    /// <summary>Uses up the allowed crash. Of concurrent callers, one succeeds.</summary>
    public bool TryTakeCrash()
    {
        try
        {
            File.Move(CrashPermit, $"{CrashPermit}-taken", overwrite: true);
            return true;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }
}
