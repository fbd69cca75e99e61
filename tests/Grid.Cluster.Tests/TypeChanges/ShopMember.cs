namespace Orleans.Shop;

#pragma warning disable ORLEANS0004 // A member lacks its ID on purpose.

/// <summary>An application's type whose namespace begins like that of a library.</summary>
[GenerateSerializer]
internal sealed class Member
{
    [Id(0)]
    public int Credits { get; set; } = 100;

    public string? Note { get; set; }
}
