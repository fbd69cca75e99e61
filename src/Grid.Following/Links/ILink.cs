namespace Grid.Following.Links;

/// <summary>The part of a stored link that its source reads. Do not modify the collections.</summary>
internal interface ILink
{
    /// <summary>The source's URL, without credentials.</summary>
    string Source { get; }

    /// <summary>The keyspaces of this cluster that the link writes.</summary>
    List<string> Keyspaces { get; }

    /// <summary>The options that the source's check returned.</summary>
    Dictionary<string, string> Options { get; }

    /// <summary>Credentials and certificates, for <see cref="LinkCredentials.Resolve"/>. They must not appear in any message.</summary>
    Dictionary<string, string> Secrets { get; }

    /// <summary>Whether the keyspaces hold a complete state of the source.</summary>
    bool IsComplete { get; }

    /// <summary>Text that the source keeps across runs.</summary>
    string SourceState { get; }
}
