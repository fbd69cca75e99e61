using System.Text.Json.Serialization;
using Grid.Client;

namespace Grid.Tests.Serialization;

internal enum Size
{
    Small,
    Large = 5_000_000,
}

internal enum Level : byte
{
    Low,
    High = 200,
}

[GenerateSerializer]
internal enum GeneratedSize
{
    Small,
    Large,
}

internal sealed record Item(string Name, decimal Price, Size Size = Size.Small);

internal record struct Cell(int Row, int Column);

[GenerateSerializer]
[Alias("Tests.GeneratedItem")]
internal record GeneratedItem(string Name);

internal sealed record DerivedItem(string Name, int Count) : GeneratedItem(Name);

[JsonDerivedType(typeof(Card), "card")]
internal abstract record Payment;

internal sealed record Card(string Number) : Payment;

[JsonDerivedType(typeof(Letter), "letter")]
[JsonDerivedType(typeof(Parcel), "parcel")]
internal interface IDelivery;

internal sealed record Letter(int Pages) : IDelivery;

[GenerateSerializer]
internal sealed record Parcel(int Grams) : IDelivery;

[GenerateSerializer]
[Alias("Tests.StockException")]
internal sealed class StockException(string message) : GridException(message)
{
    [Id(0)]
    public int Missing { get; init; }
}

/// <summary>An application's type whose members are Grid's types.</summary>
[GenerateSerializer]
[Alias("Tests.Report")]
internal sealed class Report
{
    [Id(0)]
    public KeyspaceSettings? Settings { get; init; }

    [Id(1)]
    public KeyspaceSettings? SameSettings { get; init; }

    [Id(2)]
    public BackingStoreStatus? Status { get; init; }

    [Id(3)]
    public GridException? Error { get; init; }

    [Id(4)]
    public GridTimeoutException? Timeout { get; init; }

    [Id(5)]
    public GridFailure? Failure { get; init; }
}
