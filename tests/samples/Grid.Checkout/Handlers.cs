using Grid.Client;
using Grid.WorkQueues;

namespace Grid.Checkout;

/// <summary>Records each job under its ID, so that a repeated one counts once.</summary>
internal sealed class PayoutHandler(IGrid grid) : IJobHandler<Payout>
{
    public async Task HandleAsync(Job<Payout> job, CancellationToken cancellationToken)
    {
        job.Value.Deconstruct(out int amount);
        await grid.GetKeyspace<Guid, int>("paid").SetAsync(job.Id, amount, cancellationToken: cancellationToken);
    }
}

internal sealed class AddItem() : GridProcedure<string, int>(Call)
{
    public static readonly GridProcedureReference<string, int> Call = new("add-item", static cart => [cart]);

    protected override async ValueTask<int> RunAsync(ProcedureContext context, string argument)
    {
        Cart cart = (await context.GetAsync<Cart>(argument)).Value!;
        await context.SetAsync(argument, cart with { Items = cart.Items + 1 });
        return cart.Items;
    }
}
#if NEXT

internal sealed class AddItems() : GridProcedure<Addition, int>(Call)
{
    public static readonly GridProcedureReference<Addition, int> Call = new("add-item", static addition => [addition.Cart]) { Version = 2 };

    protected override async ValueTask<int> RunAsync(ProcedureContext context, Addition argument)
    {
        Cart cart = (await context.GetAsync<Cart>(argument.Cart)).Value!;
        await context.SetAsync(argument.Cart, cart with { Items = cart.Items + argument.Count });
        return cart.Items;
    }
}
#endif
