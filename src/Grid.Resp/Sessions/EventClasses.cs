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

    public bool IsOn => (UsesKeyspaceChannels || UsesEventChannels) && _letters.Any(AllClasses.Contains);

    /// <summary>Returns null if a letter is unknown or not supported.</summary>
    public static EventClasses? Parse(string text)
    {
        const string Known = $"{AllClasses}KE";
        string letters = text.Replace("A", AllClasses, StringComparison.Ordinal);
        return letters.All(Known.Contains) ? new EventClasses(string.Concat(Known.Where(letters.Contains))) : null;
    }

    /// <summary>Returns the name of the event for a change, or null if its class is off. The change feed does not name the command.</summary>
    public string? NameOf(GridChangeKind kind, bool hasExpiry)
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
        return _letters.AsSpan().ContainsAny(classes) ? name : null;
    }

    public override string ToString() => _letters.Replace(AllClasses, "A", StringComparison.Ordinal);
}
