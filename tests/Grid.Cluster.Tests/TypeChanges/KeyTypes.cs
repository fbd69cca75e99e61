using System.Text.Json.Serialization;

namespace Grid.Cluster.Tests.TypeChanges;

internal sealed record Sku(string Store, int Product);

internal sealed record LabeledSku(string Store, int Product)
{
    public string Label => $"{Store}/{Product}";
}

[GenerateSerializer]
internal sealed record GeneratedSku(string Store, int Product);

internal sealed record ReorderedSku(int Product, string Store);

internal sealed record RenamedSku([property: JsonPropertyName("store")] string Branch, int Product);

internal sealed record ColoredSku(string Store, int Product, string? Color = null, int Size = 1);

internal sealed record Booking(Sku Item, DateTime Day, decimal? Price);

[GenerateSerializer]
internal readonly record struct Route(string From, string To, DateTimeOffset At);

/// <summary>A key that only its codec can store.</summary>
[GenerateSerializer]
internal sealed class Ticket(string issuer, string holder) : IEquatable<Ticket>
{
    [Id(0)]
    private readonly string _issuer = issuer;

    [Id(1)]
    private readonly string _holder = holder;

    public bool Equals(Ticket? other) => other is not null && _issuer == other._issuer && _holder == other._holder;

    public override bool Equals(object? obj) => Equals(obj as Ticket);

    public override int GetHashCode() => HashCode.Combine(_issuer, _holder);
}

/// <summary>A key whose equality distinguishes more than that of its member.</summary>
internal sealed record ExactTime(DateTimeOffset At)
{
    public bool Equals(ExactTime? other) => other is not null && At.EqualsExact(other.At);

    public override int GetHashCode() => At.GetHashCode();
}

internal sealed record Parcel
{
    public string? State { get; init; } = "new";

    public Route? Way { get; init; }
}
