using System.Globalization;

namespace Grid.Harness.Bench.Queries;

/// <summary>An order of a shop, which is about 400 bytes of JSON.</summary>
internal sealed record Order(
    int Id, string Customer, DateTimeOffset Placed, string Status, decimal Total, OrderAddress ShipTo, IReadOnlyList<OrderLine> Lines);

internal sealed record OrderAddress(string Name, string Street, string City, string PostalCode, string Country);

internal sealed record OrderLine(string Sku, string Title, int Quantity, decimal Price);

/// <summary>Generates the same orders in every run. A customer has ten on average, and no two are placed at the same time.</summary>
internal sealed class OrderData(int count)
{
    private const int OrdersPerCustomer = 10;
    private const int SecondsBetweenOrders = 30;

    private static readonly DateTimeOffset FirstPlaced = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly string[] Statuses = ["open", "paid", "shipped", "delivered", "returned"];
    private static readonly string[] Names = ["Ada Byron", "Alan Miller", "Grace Murray", "Edsger Jansen", "Barbara Huber", "Tony Clark"];
    private static readonly string[] Titles = ["Desk lamp", "Coffee grinder", "Running shoes", "USB-C cable, 2 m", "Notebook", "Rain jacket"];
    private static readonly (string City, string Country)[] Places =
        [("Berlin", "DE"), ("Lyon", "FR"), ("Leeds", "GB"), ("Austin", "US"), ("Osaka", "JP"), ("Porto", "PT"), ("Turin", "IT")];

    public int Count => count;

    public IEnumerable<Order> All()
    {
        Random random = new(1);
        for (int id = 0; id < count; id++)
        {
            OrderLine[] lines = [.. Enumerable.Range(0, random.Next(1, 5)).Select(_ => new OrderLine(
                Text($"SKU-{random.Next(50_000):D5}"), Pick(Titles, random), random.Next(1, 4), random.Next(199, 20_000) / 100m))];
            (string city, string country) = Pick(Places, random);
            OrderAddress address = new(
                Pick(Names, random), Text($"{random.Next(1, 200)} Station Road"), city, Text($"{random.Next(100_000):D5}"), country);
            decimal total = lines.Sum(static line => line.Quantity * line.Price);
            yield return new Order(id, AnyCustomer(random), PlacedOf(id), AnyStatus(random), total, address, lines);
        }
    }

    public string AnyCustomer(Random random) => Text($"customer-{random.Next(count / OrdersPerCustomer):D7}");

    public DateTimeOffset AnyTime(Random random) => PlacedOf(random.Next(count));

    public static string AnyStatus(Random random) => Pick(Statuses, random);

    private static DateTimeOffset PlacedOf(int id) => FirstPlaced.AddSeconds((double)id * SecondsBetweenOrders);

    private static T Pick<T>(T[] choices, Random random) => choices[random.Next(choices.Length)];

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
