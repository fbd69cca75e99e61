using System.ComponentModel.DataAnnotations;
#if NEXT
using System.Text.Json.Serialization;
#endif

namespace Grid.Checkout;

#if NEXT
internal sealed record Line([property: Key] string Product, int Count, int Gifts = 0)
{
    public Line Increase() => this with { Count = Count + 1, Gifts = Gifts + 1 };
}

internal sealed record Cart(int Items, Line[] Lines, int Points = 0)
{
    public Cart Increase() => this with { Lines = [.. Lines.Reverse().Select(static line => line.Increase())], Points = Points + 1 };
}

internal sealed record Account(long Logins)
{
    [JsonPropertyName("mail")]
    public string Email { get; init; } = "";
}

internal sealed record Payout([property: JsonPropertyName("amount")] int Total);

internal sealed record Banner(string Text)
{
    [JsonRequired]
    public string Language { get; init; } = "en";
}

internal sealed record Addition(string Cart, int Count);

internal sealed record Sku(string Store, int Product)
{
    public string Label => $"{Store}/{Product}";
}

[GenerateSerializer]
internal sealed record Shelf(string Store, int Number);

/// <summary>This release's host serializes the type with Orleans' JSON serializer.</summary>
internal sealed record Aisle(string Store, int Number);

/// <summary>The type was named Till.</summary>
internal sealed record Register(int Number, [property: JsonPropertyName("store")] string Branch, string? Floor = null);
#else
internal sealed record Line([property: Key] string Product, int Count)
{
    public Line Increase() => this with { Count = Count + 1 };
}

internal sealed record Cart(int Items, Line[] Lines)
{
    public Cart Increase() => this with { Lines = [.. Lines.Reverse().Select(static line => line.Increase())] };
}

internal sealed record Account(int Logins)
{
    public string? Mail { get; init; }
}

internal sealed record Payout(int Amount);

internal sealed record Banner(string Text);

internal sealed record Sku(string Store, int Product);

internal sealed record Shelf(string Store, int Number);

internal sealed record Aisle(string Store, int Number);

internal sealed record Till(string Store, int Number);
#endif
