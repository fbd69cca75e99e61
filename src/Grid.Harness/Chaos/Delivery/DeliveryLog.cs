using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grid.Histories;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>Records the deliveries of one process in a file, which does not depend on the grid and survives a kill.</summary>
/// <remarks>Thread-safe. All processes of a machine share the clock of <see cref="Stopwatch"/>, which orders their lines.</remarks>
internal sealed class DeliveryLog : IDisposable
{
    private readonly Lock _lock = new();
    private readonly FileStream _file;

    public DeliveryLog(string folder)
    {
        string path = Path.Combine(folder, $"{Environment.ProcessId}-{Guid.NewGuid():N}.txt");
        _file = new FileStream(path, FileMode.CreateNew, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
    }

    /// <summary>Returns the deliveries of all processes so far, by producer and in the order in which they happened.</summary>
    public static ILookup<string, DeliveredItem> Read(string folder) => Directory.EnumerateFiles(folder)
        .SelectMany(SharedFile.ReadCompleteLines)
        .Select(static line => line.Split(' '))
        .OrderBy(static fields => long.Parse(fields[0], CultureInfo.InvariantCulture))
        .ToLookup(
            static fields => fields[1],
            static fields => new DeliveredItem(long.Parse(fields[2], CultureInfo.InvariantCulture), fields[3], bool.Parse(fields[4])));

    /// <summary>Records a delivery. Call this before the consumer acknowledges it.</summary>
    /// <param name="item">The item.</param>
    /// <param name="identity">See <see cref="DeliveredItem.Identity"/>. It must have no spaces.</param>
    /// <param name="isRequeued">See <see cref="DeliveredItem.IsRequeued"/>.</param>
    public void Add(NumberedItem item, string identity, bool isRequeued)
    {
        lock (_lock)
        {
            long now = Stopwatch.GetTimestamp();
            string line = string.Create(CultureInfo.InvariantCulture, $"{now} {item.Producer} {item.Number} {identity} {isRequeued}\n");
            _file.Write(Encoding.UTF8.GetBytes(line));
        }
    }

    public void Dispose() => _file.Dispose();
}
