using Grid.Client;

namespace Grid.Resp.Sessions;

/// <summary>The value of <c>notify-keyspace-events</c>: the channels to publish on, and the classes of events.</summary>
internal sealed record EventClasses
{
    /// <summary>The classes that <c>A</c> stands for.</summary>
    private const string AllClasses = "g$lshzxetd";
    private const string CollectionClasses = "lshzt";

    private readonly string _letters;

    private EventClasses(string letters) => _letters = letters;

    public bool UsesKeyspaceChannels => _letters.Contains('K', StringComparison.Ordinal);

    public bool UsesEventChannels => _letters.Contains('E', StringComparison.Ordinal);

    public bool IsOn => (UsesKeyspaceChannels || UsesEventChannels) && (ReportsNewKeys || _letters.Any(AllClasses.Contains));

    public bool ReportsNewKeys => _letters.Contains('n', StringComparison.Ordinal);

    /// <summary>Returns null if a letter is unknown or not supported.</summary>
    public static EventClasses? Parse(string text)
    {
        const string Known = $"{AllClasses}nKE";
        string letters = text.Replace("A", AllClasses, StringComparison.Ordinal);
        return letters.All(Known.Contains) ? new EventClasses(string.Concat(Known.Where(letters.Contains))) : null;
    }

    /// <summary>Returns the names of those recorded events whose classes are on. Each starts with the letter of its class.</summary>
    public IEnumerable<string> NamesOf(string events) => events.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Where(one => _letters.Contains(one[0], StringComparison.Ordinal))
        .Select(static one => one[1..]);

    /// <summary>Returns the name of the event for a change without recorded events, unless its class is off.</summary>
    public IEnumerable<string> NamesOf(GridChangeKind kind, bool hasExpiry)
    {
        (string classes, string name) = kind switch
        {
            GridChangeKind.Set => ("$", "set"),
            GridChangeKind.Deleted => ("g", "del"),
            GridChangeKind.Expired => ("x", "expired"),
            GridChangeKind.Evicted => ("e", "evicted"),
            GridChangeKind.ExpiryChanged => ("g", hasExpiry ? "expire" : "persist"),
            GridChangeKind.CollectionChanged => (CollectionClasses, "change"),
            _ => ("", ""),
        };
        return _letters.AsSpan().ContainsAny(classes) ? [name] : [];
    }

    /// <summary>Returns a value that selects the same classes when it is set again.</summary>
    public override string ToString() => _letters.Replace(AllClasses, "A", StringComparison.Ordinal);
}
